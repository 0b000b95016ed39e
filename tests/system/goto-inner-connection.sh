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
second=$(move_sleep)
on node1 kill "$first"
eventually 60 "one gateway is left" has_gateways 1
before=$(ports)
on node1 kill -KILL "$(gateways)"
sleep 1
eventually 60 "the ports are back" has_ports "$before"

step "no other job gets a listener's port while its own job is late to ask for it again"
on node1 kill "$second"
eventually 60 "the gateway ends" has_gateways 0
on node1 tee /cluster/server.py >/dev/null <<'END'
import socket
listener = socket.create_server(("", 64000))
while True:
    with listener.accept()[0] as client:
        client.send(b"here")
END
answers() { on node1 timeout 2 bash -c 'grep -q here </dev/tcp/127.0.0.1/64000' 2>/dev/null; }
server=$(on node1 sh -c 'cd /cluster; setsid python3 server.py </dev/null >>said 2>&1 & echo $!')
is_free() { [[ -z $(on node1 ss -Htln 'sport = :64000') ]]; }
is_taken() { ! is_free; }
# A connection would leave a socket in TIME_WAIT, which keeps the port.
eventually 30 "the server listens" is_taken
on node1 cfs migrate "$server" node2
eventually 30 "it answers after the move" answers
tunnel=$(on node2 pgrep -nx cfs-forward)
gateway=$(gateways)
has_stored_port() { on node1 find /var/lib/cfs/migrate/forward -name '*.ports' -size +8k | grep -q .; }
eventually 30 "the job has reported its port" has_stored_port
on node2 kill -STOP "$tunnel"
on node1 kill -KILL "$gateway"
eventually 30 "the port is free" is_free
move_sleep >/dev/null
on node2 kill -CONT "$tunnel"
eventually 60 "it answers after the gateway's restart" answers
must_be "its output" "$(on node1 cat /cluster/said)" ""

step "a listener waits, with a warning, for a port that another program has taken meanwhile"
on node2 kill -STOP "$tunnel"
on node1 pkill -KILL -x cfs-forward
eventually 30 "the port is free" is_free
rival=$(on node1 sh -c 'setsid python3 /cluster/server.py </dev/null >/dev/null 2>&1 & echo $!')
eventually 30 "the other program listens" answers
on node2 kill -CONT "$tunnel"
eventually 60 "the job is warned" on node1 grep -q "64000 until node1 has that address and port free" /cluster/said
on node1 kill "$rival"
eventually 30 "the other program ends" on node1 test ! -e "/proc/$rival/fd/0"
eventually 60 "the job answers again" answers
