#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Bad input gets a clear message and loses nothing.  Joining and tokens: membership.sh.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

alive() { on "$1" cfs status >/dev/null 2>&1; }

# The shell says that it failed, cantmove why, and the process goes on.
refused() # TEXT PID NODE
{
	must_fail "not supported" on node1 bash -c "echo $3 >/cluster/proc/$2/goto"
	must_fail "$1" on node1 cfs migrate "$2" "$3"
	on node1 cat "/cluster/proc/$2/cantmove" | grep "$1" >/dev/null ||
		fail "cantmove of $2 says: $(on node1 cat "/cluster/proc/$2/cantmove"); expected: $1"
	on node1 kill -0 "$2" || fail "process $2 did not survive the refused move"
}

step "a mount on a machine that is in no cluster"
lab up 3 --no-start
must_fail "cfs join" on node2 mount -t fuse.cfs cfs /cluster
for node in node1 node2 node3; do lab start "$node"; done

step "words that are wrong, and output that goes nowhere"
must_fail "cannot be the name of a node" on node1 cfs init --name 7
must_fail "unexpected argument node2" on node1 cfs status node2
from=$SECONDS
must_fail "node node2 is UP" on node1 cfs node remove node2
time_bound "seconds to refuse the removal of a node that is up" $((SECONDS - from)) 2
must_fail "no such process" on node1 cfs migrate 99999999 node2
must_fail "No space left" on node1 sh -c 'cfs status >/dev/full'
must_fail "No space left" on node1 sh -c 'cfs run echo hi >/dev/full'
on node1 sh -c 'cfs status >&- <&-' || fail "a closed standard stream stops cfs"

step "goto: unknown node, unknown pid, a node that is down"
sleeper=$(on node1 sh -c '{ setsid sleep 1000 >/dev/null 2>&1 </dev/null & echo $!; }')
must_fail "Invalid argument" on node1 bash -c "echo nowhere >/cluster/proc/$sleeper/goto"
must_fail "no node nowhere" on node1 cfs migrate "$sleeper" nowhere
must_fail "No such file" on node1 bash -c "echo node2 >/cluster/proc/999999/goto"
must_fail "no such process" on node1 cfs migrate 999999 node2
lab kill node3
# The same before and after the cluster has noticed.
for when in before after; do
	must_fail "No route" on node1 bash -c "echo node3 >/cluster/proc/$sleeper/goto"
	must_fail "node3 cannot be reached" on node1 cfs migrate "$sleeper" node3
	eventually 20 "node3 is seen as down ($when)" is_state node3 DOWN
done
on node1 kill -0 "$sleeper"
must_be "where" "$(on node1 cat "/cluster/proc/$sleeper/where")" node1
lab start node3

step "goto: a device, and io_uring"
device=$(on node1 sh -c '{ setsid sh -c "exec sleep 1000 3</dev/net/tun" >/dev/null 2>&1 </dev/null & echo $!; }')
eventually 5 "the device is open, or missing" on node1 sh -c "! kill -0 $device 2>/dev/null || grep -qsx sleep /proc/$device/comm"
if on node1 test -e "/proc/$device/fd/3"; then
	refused "device" "$device" node2
else
	skip_scene "a process with a device" "needs /dev/net/tun"
fi
ring=$(on node1 sh -c '{ setsid python3 -c "
import ctypes, time
p = (ctypes.c_char * 120)()
fd = ctypes.CDLL(None).syscall(425, 8, p)
assert fd >= 0
time.sleep(1000)" >/dev/null 2>&1 </dev/null & echo $!; }')
eventually 5 "the ring is open, or refused" on node1 sh -c "! kill -0 $ring 2>/dev/null || ls -l /proc/$ring/fd | grep -q io_uring"
if on node1 kill -0 "$ring" 2>/dev/null; then
	refused "io_uring" "$ring" node2
else
	skip_scene "a process with a ring" "needs a kernel with io_uring"
fi

step "torn, oversized and foreign frames on every port"
ports=$(on node1 sh -c "ss -Hltn" | awk '{ sub(/.*:/, "", $4); print $4 }' | sort -u)
[[ -n $ports ]] || fail "cfsd listens nowhere"
for port in $ports; do
	on node2 python3 - 10.99.0.1 "$port" <<-'END'
	import os, socket, struct, sys
	for data in (b"", b"x", b"GET / HTTP/1.0\r\n\r\n", b"\0" * 4096, b"\xff" * 4096, os.urandom(65536),
	             struct.pack("<I", 0xffffffff) * 4, struct.pack(">I", 0xffffffff) * 4,
	             b"\x16\x03\x01\xff\xff" + b"\x01" * 70000):
	    try:
	        with socket.create_connection((sys.argv[1], int(sys.argv[2])), 5) as s:
	            s.settimeout(1)
	            s.sendall(data)
	            s.shutdown(socket.SHUT_WR)
	            while s.recv(4096): pass
	    except OSError:
	        pass
	END
done
alive node1 || fail "node1 does not answer after garbage"
on node1 sh -c 'echo fine >/cluster/after-garbage'
must_be "a file after garbage" "$(on node2 cat /cluster/after-garbage)" fine

step "a peer with a good certificate: another version, torn, oversized and foreign frames"
log_says() { lab log node1 | grep -q "$1"; }
status=$(on node2 python3 - 10.99.0.1 <<-'END'
	import socket, ssl, struct, sys
	def dial():
	    ctx = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
	    ctx.check_hostname = False
	    ctx.load_verify_locations("/var/lib/cfs/tls/ca.crt")
	    ctx.load_cert_chain("/var/lib/cfs/tls/node.crt", "/var/lib/cfs/tls/node.key")
	    s = ctx.wrap_socket(socket.create_connection((sys.argv[1], 7480), 60))
	    s.settimeout(60)
	    return s
	def header(version, kind, length, number):
	    return struct.pack("<HBBIHHIQ", 0x4643, version, kind, length, number, 0, 0, 1)
	s = dial()
	s.sendall(header(99, 1, 0, 1))
	magic, version, kind, length, number, status, flags, ident = struct.unpack("<HBBIHHIQ", s.recv(24))
	print(version != 99, status)
	for data in (header(version, 1, 1 << 30, 1), b"GET / HTTP/1.0\r\n\r\nGET / HTTP", header(version, 1, 100, 1) + b"x" * 50):
	    s = dial()
	    s.sendall(data)
	    try:
	        s.unwrap() if len(data) == 74 else s.recv(1)
	    except OSError:
	        pass
	    s.close()
	END
)
must_be "an answer of another version, EPROTONOSUPPORT" "$status" "True 105"
for text in "speaks protocol version 99, this node" "sent an oversized frame" "sent data that is not a CFS frame" "incomplete frame"; do
	eventually 5 "node1 logs: $text" log_says "$text"
done
alive node1 || fail "node1 does not answer after bad frames"

step "sockets that say nothing keep nobody out"
on node2 python3 - 10.99.0.1 <<-'END' &
	import os, resource, socket, subprocess, sys, time
	resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
	idle = [socket.create_connection((sys.argv[1], port), 60) for port in (7480, 7481) for i in range(300)]
	began = time.monotonic()
	subprocess.run(["cfs", "status"], check=True, stdout=subprocess.DEVNULL)
	with open("/run/took", "w") as f: print(round(time.monotonic() - began, 2), file=f)
	while not os.path.exists("/run/counted"): time.sleep(0.1)
	END
eventually 20 "node1 tells of sockets that say nothing" log_says "have sent no hello"
on node2 touch /run/counted
wait $! || fail "cfs status does not get in beside them"
time_bound "seconds for cfs status beside silent sockets" "$(on node2 cat /run/took)" 5
must_be "a file beside them" "$(on node3 cat /cluster/after-garbage)" fine

step "connections without end, from a machine with many addresses"
on node3 sh -c 'for i in $(seq 10 250); do ip addr add 10.99.0.$i/24 dev eth0; done'
flood() # PORT
{
	on node3 python3 - 10.99.0.1 "$1" <<-'END'
	import os, random, socket, struct, sys, time
	sockets, end = [], time.monotonic() + 240
	while time.monotonic() < end and not os.path.exists("/run/enough"):
	    s = socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
	    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
	    s.bind((f"10.99.0.{random.randrange(10, 250)}", 0))
	    s.connect_ex((sys.argv[1], int(sys.argv[2])))
	    sockets.append(s)
	    if len(sockets) == 300: open(f"/run/flood.{sys.argv[2]}", "w").close()
	    if len(sockets) > 300: sockets.pop(0).close()
	    time.sleep(0.001)
	END
}
flood 7480 & flood 7481 &
eventually 10 "both floods have begun" on node3 test -e /run/flood.7480 -a -e /run/flood.7481
longest=$(on node2 python3 - <<-'END'
	import time
	longest, end = 0, time.monotonic() + 5
	while time.monotonic() < end:
	    began = time.monotonic()
	    with open("/cluster/in-a-flood", "w") as f: f.write("x")
	    longest = max(longest, time.monotonic() - began)
	print(round(1000 * longest))
	END
)
from=$SECONDS
ON_LIMIT=120 on node2 cfs status >/dev/null || fail "a node does not get in during a flood of strangers"
time_bound "seconds for cfs status during a flood" $((SECONDS - from)) 5
on node3 touch /run/enough
wait
time_bound "ms to write a file during a flood" "$longest" 2500
on node3 sh -c 'for i in $(seq 10 250); do ip addr del 10.99.0.$i/24 dev eth0; done'

step "a user who wants to keep cfsd from starting, by a lock on a file that it locks"
for file in cfsd.lock cluster/LOCK fs/1/LOCK; do
	must_fail "Permission denied" on node3 setpriv --reuid=65534 --clear-groups flock -s "/var/lib/cfs/$file" true
done

step "a state directory from a newer version"
lab kill node3
on node3 sh -c 'cd /var/lib/cfs && cp node /run/node && sed -i -E "s/(\"format\": *)[0-9]+/\1999/" node && ! cmp -s node /run/node' ||
	fail "the state says no format"
must_fail "newer" on node3 cfsd
must_fail "newer" on node3 cfs init
must_fail "newer" on node3 cfs status
must_fail "newer" on node3 cfs join 10.99.0.1 "$(on node1 cfs token)" --name node9 --address 10.99.0.3
on node3 sh -c 'echo nonsense >/var/lib/cfs/node'
must_fail "damaged" on node3 cfs status
must_fail "cannot be read" on node3 cfsd
must_fail "already" on node3 cfs init
on node3 cp /run/node /var/lib/cfs/node
lab start node3
eventually 30 "node3 works again" on node3 test -e /cluster/after-garbage
