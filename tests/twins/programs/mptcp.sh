#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A server with an MPTCP listener, as Go makes them, moves.
# needs: socat
python3 -c '
import socket
try:
    listener = socket.socket(proto=socket.IPPROTO_MPTCP)
except OSError:  # Go falls back too
    listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(("127.0.0.1", 7007))
listener.listen()
while True:
    with listener.accept()[0] as client:
        client.sendall(client.recv(99).upper())' &
echo $! >"$TWIN_GATE/pid"
ask() { echo "$1" | socat -t 600 - TCP:127.0.0.1:7007; }
until ask ready 2>/dev/null; do sleep 0.1; done
pace | while read -r i; do ask "request $i"; done
kill $!
