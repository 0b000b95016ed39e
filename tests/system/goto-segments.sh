#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A user's tree moves with its shared memory, as PostgreSQL has it: System V segments, POSIX and
# anonymous memory, and a child with its own session. A segment that others use keeps the tree in place.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program setpriv
requires_program ipcmk
trap lab_cleanup EXIT

lab up 3
on node1 install -d -o 1234 /cluster/w
on node1 tee /cluster/w/server.py >/dev/null <<'END'
"""At SIGUSR1 the child counts in each kind of memory, and the parent prints what it sees."""
import ctypes, mmap, os, signal
c = ctypes.CDLL(None)
c.shmat.restype = ctypes.c_void_p
def attach(segment, size):
    return (ctypes.c_ubyte * size).from_address(c.shmat(segment, None, 0))
c.shmctl(c.shmget(0, 1, 0o600), 0, None)  # so that the ids are not the first of a namespace
named, removed = c.shmget(4711, 56, 0o1640), c.shmget(0, 8 << 20, 0o600)
posix = os.open(f"/dev/shm/server.{os.getpid()}", os.O_RDWR | os.O_CREAT, 0o600)
os.ftruncate(posix, 4096)
memories = [attach(named, 56), attach(removed, 8 << 20), mmap.mmap(posix, 0), mmap.mmap(-1, 4096)]
c.shmctl(removed, 0, None)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGUSR2])
child = os.fork()
if not child:
    os.setsid()
    while signal.sigwait([signal.SIGUSR2]):
        for memory in memories:
            memory[-1] += 1
        os.kill(os.getppid(), signal.SIGUSR2)
print("ready", os.getpid(), flush=True)
while signal.sigwait([signal.SIGUSR1]):
    os.kill(child, signal.SIGUSR2)
    signal.sigwait([signal.SIGUSR2])
    print(*(m[-1] for m in memories), c.shmget(4711, 0, 0) == named, os.getsid(child) == child, flush=True)
END

as_user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
parent_on() { on "$1" ps -o ppid= -p "$(on "$1" pgrep -u 1234 -xn python3)" | xargs; }
has_said() { [[ $(on node1 tail -n 1 /cluster/w/out) == "$1"* ]]; }
counts() { on "$1" kill -USR1 "$(parent_on "$1")"; eventually 30 "it counts to $2 on $1" has_said "$2 $2 $2 $2 True True"; }
# Key, id, mode, size, attachments, owner and creator.
columns='NR > 1 { print $1, $2, $3, $4, $7, $8, $9, $10, $11 }'
of_node() { on "$1" awk "$columns" /proc/sysvipc/shm; }
of_job() { on "$1" nsenter -i -t "$(parent_on "$1")" awk "$columns" /proc/sysvipc/shm; }
has_none() { [[ -z $(of_node "$1") ]]; }
attach() # ID: by a process of root's
{
	on node1 sh -c 'cd /; exec setsid -f python3 -c "$1" </dev/null >/dev/null 2>&1' sh \
		"import ctypes, signal; ctypes.CDLL(None).shmat($1, None, 0); signal.pause()"
}
move() { on node1 "${as_user[@]}" cfs migrate "$pid" "$1"; }

on node1 sh -c "cd /cluster/w; exec ${as_user[*]} sh -c 'exec setsid -f python3 server.py </dev/null >>out 2>&1'"
eventually 30 "it runs" has_said ready
pid=$(parent_on node1)
segments=$(of_node node1)
id=$(awk '$1 == 4711 { print $2 }' <<<"$segments")
counts node1 1

step "another process has attached a segment"
attach "$id"
is_shared() { [[ $(on node1 cat "/cluster/proc/$pid/cantmove") == "sysv-shm id $id is shared with process $(on node1 pgrep -u 0 -x python3):"* ]]; }
eventually 30 "cantmove names it" is_shared
must_fail "sysv-shm id $id is shared" move node2
on node1 pkill -u 0 -x python3
can_move() { [[ -z $(on node1 cat "/cluster/proc/$pid/cantmove") ]]; }
eventually 30 "cantmove is empty" can_move

step "two moves"
on node1 "${as_user[@]}" cfs checkpoint "$pid" /cluster/w/saved
for move in node2:2 node3:3; do
	node=${move%:*}
	move "$node"
	must_be "its segments on $node" "$(of_job "$node")" "$segments"
	must_be "the segments of $node itself" "$(of_node "$node")" ""
	counts "$node" "${move#*:}"
done
eventually 30 "its home has no segments" has_none node1

step "its key is taken at home"
on node1 python3 -c 'import ctypes; ctypes.CDLL(None).shmget(4711, 100, 0o1600)'
must_fail "node1: sysv-shm id $id: another segment there has its key" on node1 cfs migrate --dry-run "$pid" node1
on node1 ipcrm -M 4711

step "back at home, and away again"
move node1
must_be "the segments of node1" "$(of_node node1)" "$segments"
counts node1 4
move node2
eventually 30 "its home has no segments" has_none node1
move node1
counts node1 5

step "it is killed, and restarts in spite of the segment that it has left"
on node1 pkill -KILL -u 1234 -x python3
is_left() { [[ $(of_node node1) == "4711 $id 640 56 0 1234 1234 1234 1234" ]]; }
eventually 30 "only the segment with a key is left" is_left
on node1 sh -c "cd /cluster/w; exec setsid -f ${as_user[*]} cfs restart --force saved </dev/null >/dev/null 2>&1"
is_back() { [[ $(of_node node1) == "$segments" ]] && on node1 grep -q '^TracerPid:.0$' "/proc/$(parent_on node1)/status"; }
eventually 60 "it has restarted" is_back
counts node1 2

step "a segment that is older than the tree belongs to the node"
old=$(on node1 ipcmk -M 4096 | grep -o '[0-9]*$')
sleep 1.1	# segments are dated in seconds
attach "$old"
is_older() { [[ $(on node1 sh -c 'cat "/cluster/proc/$(pgrep -u 0 -x python3)/cantmove"') == "sysv-shm id $old is older than process "* ]]; }
eventually 30 "cantmove says so" is_older
