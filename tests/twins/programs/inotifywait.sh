#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A watcher moves, and files arrive at home.
# needs: inotifywait
mkdir incoming
inotifywait -m -e close_write --format %f incoming >seen 2>.log &
echo $! >"$TWIN_GATE/pid"
until grep -qs established .log; do sleep 0.1; done
pace | while read -r i; do echo "$i" >"incoming/$i"; done
until grep -qx 40 seen; do sleep 0.2; done
kill $!
cat seen
