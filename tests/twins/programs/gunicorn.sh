#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The server moves with its two workers. Its clients stay.
# needs: gunicorn curl
cat >app.py <<'END'
def application(environ, respond):
    respond("200 OK", [])
    return [environ["PATH_INFO"].encode() * 3 + b"\n"]
END
PYTHONDONTWRITEBYTECODE=1 gunicorn -w 2 -b 127.0.0.1:7004 app 2>.log &
echo $! >"$TWIN_GATE/pid"
until curl -s 127.0.0.1:7004/ready; do sleep 0.2; done
pace | while read -r i; do curl -fsS "127.0.0.1:7004/$i"; done
kill $!
wait $!
