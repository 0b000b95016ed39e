#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The server moves, with its append-only file. Its clients stay.
# needs: redis-server redis-cli
mkdir .redis
redis-server --bind 127.0.0.1 --port 7001 --dir .redis --appendonly yes >.log &
echo $! >"$TWIN_GATE/pid"
until redis-cli -p 7001 ping &>/dev/null; do sleep 0.1; done
pace | while read -r i; do
	redis-cli -p 7001 incrby sum "$i"
	((i % 10)) || redis-cli -p 7001 save
done
redis-cli -p 7001 shutdown
wait $!
