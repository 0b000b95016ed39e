#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A client moves, and its server stays on 127.0.0.1.
# needs: curl
python3 -m http.server -b 127.0.0.1 -d "$DATA/tree" 7006 &>.log &
server=$!
until curl -s -o /dev/null 127.0.0.1:7006; do sleep 0.2; done
(pace | while read -r i; do curl -fsS -o "$i.txt" "127.0.0.1:7006/dir01/file01$((i % 10)).txt"; done) &
echo $! >"$TWIN_GATE/pid"
wait $!
kill $server
cksum ./*.txt
