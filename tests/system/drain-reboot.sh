#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs node drain succeeds only if the jobs will outlive a reboot, takes detached jobs along on request,
# and their Unix sockets come back with the node.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program tmux
trap lab_cleanup EXIT

ALONE_S=60 # ALONE_MS of migrate/run.c

as_user() { on "$1" setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/work SHELL=/bin/sh "${@:2}" </dev/null; }
spawn() { as_user node1 setsid -f sh -c "exec </dev/null >/dev/null 2>&1; $1"; }
pid_of() # COMMAND-LINE
{
	eventually 30 "$1 runs" on node1 pgrep -fx "$1" >/dev/null
	echo $((4194304 + $(on node1 pgrep -ofx "$1")))
}
end() { on node2 sh -c "echo KILL >/cluster/proc/$1/signal"; eventually 10 "$1 ends" on node2 test ! -e "/cluster/proc/$1/stat"; }
at_risk() { python3 -c 'import json, sys; print(*sorted(p["pid"] for p in json.load(sys.stdin)["processes"] if p["at_risk"]))'; }
sorted() { printf '%s\n' "$@" | sort -n | paste -sd ' '; }
has_said() { [[ $said == *"$1"* ]] || fail "cfs node drain said: $said; expected to see: $1"; }
answers() { [[ $(as_user node1 python3 client.py "$1" 2>/dev/null) == node[23]" 1234" ]]; }
rights() { on node1 stat -c '%n %u %g %a' /tmp/tmux-1234{,/default} /run/app{,/own,/own/s} /run/user/1234{,/s}; }

lab up 3
on node1 cfs upgrade --wait >/dev/null
on node1 cfs balance off
for node in node1 node2 node3; do on $node useradd -M -s /bin/sh -u 1234 ann; done
on node1 install -d -o 1234 /cluster/work
on node1 sh -c 'mkdir -p /run/user; install -d -m 751 -g 77 /run/app; install -d -m 2750 -o 1234 -g 77 /run/app/own
	install -d -m 700 -o 1234 -g 1234 /run/user/1234 /tmp/taken'
on node1 tee /cluster/work/server.py >/dev/null <<'END'
import os, select, socket
os.umask(0o117)
listeners = [socket.create_server(name, family=socket.AF_UNIX)
             for name in ("/run/app/own/s", "/run/user/1234/s", "/tmp/taken/s", "/tmp/stale", "\0abstract")]
while True:
    for listener in select.select(listeners, [], [])[0]:
        with listener.accept()[0] as client:
            client.sendall(socket.gethostname().encode())
END
on node1 tee /cluster/work/client.py >/dev/null <<'END'
import socket, struct, sys
s = socket.socket(socket.AF_UNIX)
s.settimeout(20)
s.connect(sys.argv[1].replace("@", "\0"))
print(s.recv(99).decode(), struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1])
END
on node1 tee /cluster/work/count >/dev/null <<'END'
i=0
until [ -e stop ]; do echo $((i += 1)); sleep 1; done
echo finished
END

step "jobs of all kinds on node1"
spawn 'exec cfs run sh count log >log 2>&1'
spawn 'exec cfs run sh count out >out 2>err'
spawn 'exec nohup sh count nohup >nohup.out'
spawn 'exec python3 server.py'
spawn 'exec cfs run sleep 1001 >/tmp/local'
spawn 'exec cfs run sh -c "exec 7>&1 >/dev/null; exec sleep 1002" >/tmp/local'
spawn 'exec sh -c "exec 9>/run/user/1234/lock; flock 9; exec sleep 1004"'
as_user node1 tmux new -d 'sh count tmux >tmux.out'
as_user node1 sleep 1003 >/dev/null 2>&1 &
tmux=$((4194304 + $(as_user node1 tmux display -p '#{pid}')))
nohup=$(pid_of 'sh count nohup')
server=$(pid_of 'python3 server.py')
piped=$(pid_of 'sleep 1001')
hidden=$(pid_of 'sleep 1002')
attached=$(pid_of 'sleep 1003')
locker=$(pid_of 'sleep 1004')
for name in log out; do pid_of "sh count $name" >/dev/null; done
eventually 30 "the server listens" as_user node1 python3 client.py @abstract >/dev/null
before=$(rights)

step "a dry run names those that would not outlive a reboot"
json=$(on node2 cfs node drain --processes --dry-run --json node1) && fail "the dry run has succeeded"
must_be "the jobs at risk" "$(at_risk <<<"$json")" "$(sorted "$piped" "$hidden" "$locker" "$nohup" "$server" "$tmux")"
must_fail "add --processes" on node2 cfs node drain --force node1

step "so does the drain, also when it is repeated"
said=$(on node1 cfs node drain --detached node1 2>&1 | tee >(cat >&2)) && fail "the drain has succeeded"
has_said "remedy: restart it with >>/cluster/FILE"
has_said "lock (/run/user/1234/lock): after the boot another process can TAKE the lock"
has_said "$attached (sleep, ann): it is no job"
json=$(on node1 cfs node drain --detached --json node1) && fail "the second drain has succeeded"
must_be "the jobs at risk" "$(at_risk <<<"$json")" "$(sorted "$piped" "$hidden" "$locker")"
on node1 cfs node drain --detached --force node1 >/dev/null
end "$piped"
end "$hidden"
end "$locker"
on node1 cfs node drain --detached node1

step "a job connects between its dry run and its move"
on node1 tee /cluster/work/late.py >/dev/null <<'END'
import os, signal, socket, time
while not os.path.exists("connect"):
    time.sleep(0.1)
s = socket.create_connection(("127.0.0.1", 7000))
signal.pause()
END
spawn 'exec python3 late.py'
late=$(pid_of 'python3 late.py')
# A full pipe holds the drain at its first output, which follows the dry runs.
said=$(on node1 python3 - 2>&1 <<'END'
import fcntl, os, pathlib, socket, subprocess, time
listener = socket.create_server(("127.0.0.1", 7000))
reader, writer = os.pipe()
os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
drain = subprocess.Popen(["cfs", "drain", "--detached", "node1"], stdout=writer)
os.close(writer)
while "pipe_write" not in pathlib.Path(f"/proc/{drain.pid}/wchan").read_text():
    time.sleep(0.1)
pathlib.Path("/cluster/work/connect").touch()
connection = listener.accept()
print(open(reader).read().strip())
exit(drain.wait())
END
) && fail "the drain has succeeded: $said"
has_said "to 127.0.0.1:7000): it loses these connections"
end "$late"

step "a job is its own client"
on node1 tee /cluster/work/own.py >/dev/null <<'END'
import os, socket, time
listener = socket.create_server("/tmp/own", family=socket.AF_UNIX)
while not os.path.exists("stop"):
    with socket.socket(socket.AF_UNIX) as client:
        client.connect("/tmp/own")
        listener.accept()[0].close()
    time.sleep(0.2)
print("finished")
END
spawn 'exec python3 own.py >own.out 2>&1'
eventually 30 "it listens" on node1 test -S /tmp/own
on node1 cfs node drain --detached node1 >/dev/null

step "node1 reboots"
lab crash node1
died=$SECONDS
on node1 sh -c 'rm -r /tmp/own /tmp/tmux-1234 /tmp/taken /run/app /run/user/1234; install -d -o 999 -m 777 /tmp/taken'
eventually 30 "node1 is down" on node2 grep -q 'node1.*DOWN' /cluster/proc/cluster/members
while ((SECONDS < died + ALONE_S + 5)); do sleep 1; done
on node1 sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot; mount --bind /run/boot /proc/sys/kernel/random/boot_id'
# The files come back before the sockets.
for node in node2 node3; do on $node pkill -STOP -x cfs-unix || true; done
lab start node1
sleep 5
for node in node2 node3; do on $node pkill -CONT -x cfs-unix || true; done

step "the sockets are back as they were"
eventually 60 "tmux answers" as_user node1 tmux ls
for name in /run/app/own/s /run/user/1234/s /tmp/stale @abstract; do eventually 30 "$name answers" answers $name; done
must_be "the owners and modes" "$(rights)" "$before"

step "but not in another user's directory"
on node1 test ! -e /tmp/taken/s
on node1 rmdir /tmp/taken
eventually 30 "the socket follows when the name is free" answers /tmp/taken/s

step "a login mounts /run/user/UID"
on node1 mount -t tmpfs -o mode=700,uid=1234,gid=1234 none /run/user/1234
eventually 30 "the socket is there too" answers /run/user/1234/s

step "the job's own processes reach its socket"
as_user node1 tmux new-window -d 'until tmux ls; do sleep 1; done >inside'
eventually 60 "tmux answers inside" on node2 test -s /cluster/work/inside

step "the server comes home"
on node2 cfs node drain --undo node1
on node2 cfs migrate "$server" node1
must_be "its answer" "$(as_user node1 python3 client.py /run/app/own/s)" "node1 1234"

step "no output is lost"
on node2 touch /cluster/work/stop
for file in log out nohup.out tmux.out; do
	eventually 30 "$file is finished" on node2 grep -qx finished "/cluster/work/$file"
	on node2 awk '$0 != NR && $0 != "finished" { exit 1 }' "/cluster/work/$file" || fail "$file has a gap"
done
eventually 30 "the job that is its own client ends" on node2 test -s /cluster/work/own.out
must_be "its output" "$(on node2 cat /cluster/work/own.out)" finished
