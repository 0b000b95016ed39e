#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A connection within a moved job outlives the loss of its port at home. After a reboot of home, the gateway of another job
# can have that port.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 2
on node1 tee /cluster/job.py >/dev/null <<'END'
import socket, time
while socket.gethostname() == "node1":
    time.sleep(0.1)
listener = socket.create_server(("127.0.0.1", 7000))
client = socket.create_connection(("127.0.0.1", 7000), source_address=("127.0.0.1", 33000))
server = listener.accept()[0]
time.sleep(3)
client.send(b"intact")
print(server.recv(9).decode())
END
on node1 setsid -f python3 -c 'import signal, socket
listener = socket.create_server(("", 33000))
open("/run/listens", "w")
signal.pause()' </dev/null &>/dev/null
eventually 30 "home has the port" on node1 test -e /run/listens
on node1 sh -c 'cd /cluster; setsid python3 job.py </dev/null >>out 2>&1 & sleep 1; cfs migrate $! node2'
eventually 30 "the job ends" on node1 test -s /cluster/out
must_be "its output" "$(on node1 cat /cluster/out)" intact

step "a gateway that starts again takes its former ports, although higher ones are free"
ports() { on node1 ss -Htln 'sport > :36000' | awk '{ print $4 }' | sort | md5sum; }
has_ports() { [[ $(ports) == "$1" ]]; }
gateways() { on node1 pgrep -x cfs-forward; }
has_gateways() { [[ $(gateways | wc -l) == "$1" ]]; }
move_sleep() { on node1 sh -c 'cd /; setsid sleep 600 </dev/null >/dev/null 2>&1 & sleep 0.2; cfs migrate $! node2 && echo $!'; }
eventually 60 "the first gateway ends" has_gateways 0
first=$(move_sleep)
move_sleep >/dev/null
on node1 kill "$first"
eventually 60 "one gateway is left" has_gateways 1
before=$(ports)
on node1 kill -KILL "$(gateways)"
sleep 1
eventually 60 "the ports are back" has_ports "$before"
