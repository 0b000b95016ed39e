#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Jobs of ordinary users: cfs run without any key, with the rights and limits of who starts it.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

as_user() { on "$1" setpriv --reuid 1000 --regid 1000 --clear-groups "${@:2}"; }
# A shell of user 1000 on node1 runs what is on stdin.
user_says() # EXPECTED
{
	local said
	on node1 tee /cluster/u/script >/dev/null
	said=$(as_user node1 bash -c 'cd /cluster/u; . ./script' 2>&1 </dev/null | cat) || :
	must_be "what it said" "$said" "$1"
}

lab up 3
on node1 install -d -o 1000 -g 1000 /cluster/u

step "it runs there, as he, where he is"
user_says 'node2 1000 1000 /cluster/u x
and back' <<'END'
X=x cfs run --node node2 sh -c 'echo "$(hostname) $(id -u) $(id -G) $PWD $X"' </dev/null
echo AND BACK | cfs run -n node3 tr A-Z a-z
END

step "exit statuses, signals, and what cannot be started"
user_says '7
143
141 0
cfs run: no_such_thing: No such file or directory
127
cfs run: /etc: Permission denied
126
cfs run: there is no node node9; cfs status lists the nodes
125' <<'END'
cfs run -n node2 sh -c 'exit 7'; echo $?
cfs run -n node2 sh -c ': >runs; exec sleep 1000' & until [ -e runs ]; do sleep 0.1; done; kill $!; wait $! 2>/dev/null; echo $?
cfs run -n node2 yes | head -n 1 >/dev/null; echo ${PIPESTATUS[*]}
cfs run -n node2 no_such_thing; echo $?
cfs run -n node2 /etc; echo $?
cfs run -n node9 true; echo $?
END

step "his limits and ignored signals go along"
user_says '77
the same' <<'END'
(ulimit -n 77; cfs run -n node2 sh -c 'ulimit -n')
ignored() { "$@" sed -n 's/SigIgn:.//p' /proc/self/status; }
(trap '' HUP; [ "$(ignored)" = "$(ignored cfs run -n node2)" ] && echo the same)
END
end_if_short

step "a stream that is closed here is closed there"
user_says 'the same' <<'END'
echo x >x
closed() { for to in 0 1 2; do eval '"$@" cat x - '$to'>&-'; echo $?; done 2>&1; }
[ "$(closed)" = "$(closed cfs run -n node2)" ] && echo the same || { closed; closed cfs run -n node2; }
END

step "output goes on where the last one ended"
user_says 'one
two
three' <<'END'
(echo one; cfs run -n node2 echo two; echo three) >out; cat out
END
user_says '1 a
2 b' <<'END'
printf '1\n2\n' >list; while read -r n; do echo "$n $(cfs run -n node2 sh -c 'echo $0 | tr 12 ab' $n)"; done <list
END
(on node1 sh -c '(echo one; cfs run -n node2 echo two; cfs run -n node3 echo three; echo four) >/cluster/out') </dev/null
must_be "root's" "$(on node1 cat /cluster/out)" $'one\ntwo\nthree\nfour'

step "stopped and continued with its stub"
user_says 'T
S
gone' <<'END'
cfs run --pid -n node2 sleep 1234 2>pid & p=$!
until [ -s pid ]; do sleep 0.1; done
state() { sed 's/.*) \(.\) .*/\1/' /cluster/proc/$(cat pid)/stat; }
look() { for i in $(seq 900); do [ "$(state)" != $1 ] || break; sleep 0.1; done; sleep 0.1; state; }
kill -STOP $p; look T; kill -CONT $p; look S
{ kill -KILL $p; wait $p; } 2>/dev/null; for i in $(seq 900); do [ -d /cluster/proc/$(cat pid) ] || break; sleep 0.1; done; [ -d /cluster/proc/$(cat pid) ] || echo gone
END

step "nobody gets more than he has"
on node1 sh -c 'echo secret >/cluster/secret; chmod 600 /cluster/secret'
must_fail "Permission denied" as_user node1 cfs run -n node2 cat /cluster/secret
must_fail "sandbox" as_user node1 setpriv --no-new-privs cfs run -n node2 id
# What he says of himself is not believed: an order written by hand, for root's file, as root.
on node1 tee /cluster/u/forged >/dev/null <"$CFS_SRCDIR/tests/lib/forged_order.py"
must_fail "Permission denied" as_user node1 python3 /cluster/u/forged
must_be "root's file" "$(on node1 cat /cluster/secret)" secret
on node2 mkfifo -m 666 /cluster/u/fifo
must_fail "Invalid argument" as_user node1 python3 /cluster/u/forged /cluster/u/fifo
no_job() { ! on node2 pgrep -x cfs-job >/dev/null; }
eventually 5 "nothing is left of what was refused" no_job

step "nor may what relays for him do more with his files than he"
on node1 sh -c 'cp /bin/true /tmp/setuid; chown 0:1000 /tmp/setuid; chmod 4775 /tmp/setuid; sleep 1236 >/dev/null 2>&1 </dev/null & echo $! >/cluster/u/pid'
slack=$(on node1 sh -c 'cat /proc/$(cat /cluster/u/pid)/timerslack_ns')
user_says '775
512000' <<'END'
cfs run -n node2 cat /usr/bin/id 1<>/tmp/setuid; stat -c %a /tmp/setuid
cfs run -n node2 echo 60000000000 2>/dev/null >/proc/$(cat pid)/timerslack_ns
(ulimit -f 500; cfs run -n node2 head -c 3000000 /dev/zero 2>/dev/null >/tmp/big); stat -c %s /tmp/big
END
must_be "the timer slack of root's process" "$(on node1 sh -c 'cat /proc/$(cat /cluster/u/pid)/timerslack_ns')" "$slack"
on node1 pkill -f "sleep 1236"

step "at a terminal it is a job like any other"
on node1 tee /cluster/u/typed.py >/dev/null <<'END'
import os, pty, re, signal, sys, time
def session(prefix):
    at_tty = prefix.replace("run", "run -t")
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"nothing comes after {(out + part).decode()!r}"))
    signal.alarm(140)
    pid, fd = pty.fork()
    if pid == 0:
        os.environ["PS1"] = "P$ "
        os.execvp("bash", ["bash", "--norc", "--noediting", "-i"])
    out = part = b""
    def until(text):
        nonlocal out, part
        part = b""
        while not part.endswith(text):
            part += os.read(fd, 1)
        out += part
    until(b"P$ ")
    # A plain `wait` does not report a job that has ended already; `wait %1` does.
    for typed, shown in ((f"{prefix}sleep 1000 &", "P$ "), ("jobs", "P$ "), ("kill %1; wait %1; echo $?", "P$ "), (f"{prefix}cat", "cat\r\n"), ("hello", "hello\r\nhello\r\n"),
                         ("\x1a", "P$ "), ("jobs", "P$ "), ("fg", "cat\r\n"), ("again", "again\r\nagain\r\n"), ("\x04", "P$ "), ("echo $?", "P$ "),
                         (f"{prefix}sh -c 'echo up; sleep 1000'", "\r\nup\r\n"), ("\x03", "P$ "), ("echo $?", "P$ "),
                         (f"echo text | {at_tty}sh -c 'cat; echo key; read k </dev/tty; echo got $k'", "\r\nkey\r\n"), ("x", "P$ ")):
        time.sleep(0.1)  # a shell that is about to start its last command may miss ^C, here as there
        os.write(fd, (typed if typed < " " else typed + "\n").encode())
        until(shown.encode())
    os.close(fd)
    return re.sub(r"\[1\] \d+", "[1]", out.decode().replace(prefix, "").replace(at_tty, "")).split("\r\n")
local, there = session(""), session("cfs run -n node2 ")
print("the same" if [" ".join(l.split()) for l in local] == [" ".join(l.split()) for l in there] else f"{local}\n{there}")
END
must_be "root's session" "$(on node1 python3 /cluster/u/typed.py)" "the same"
must_be "a user's session" "$(as_user node1 python3 /cluster/u/typed.py)" "the same"
must_fail "only root and its owner may move or save a process" as_user node1 cfs migrate "$(on node1 sh -c 'sleep 1235 >/dev/null 2>&1 </dev/null & echo $!')" node2
on node1 pkill -f "sleep 1235"

step "a node that is slow to answer is waited for"
on node2 pkill -STOP -x cfs-migrated
(sleep 4; on node2 pkill -CONT -x cfs-migrated) &
user_says node2 <<<'cfs run -n node2 hostname'
wait $!

step "many at once"
user_says '100' <<'END'
for i in $(seq 100); do cfs run -n node$((i % 3 + 1)) echo $i & done >all; wait; sort -n all | uniq | wc -l
END
