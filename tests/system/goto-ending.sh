#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A process with many threads ends in the moment in which it arrives. The rest of its job goes on.
# shellcheck disable=SC2016 # for the node's shell
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 2
on node1 install -d -o 1500 /cluster/w
as_user() { on node1 setpriv --reuid 1500 --regid 1500 --clear-groups env -C /cluster/w "$@"; }
as_user tee ending.py >/dev/null <<'END'
import os, signal, sys, threading

threading.stack_size(1 << 16)
for _ in range(300):
    threading.Thread(target=threading.Event().wait).start()
home = os.uname().nodename
open(sys.argv[1] + ".ready", "w").close()
while os.uname().nodename == home:
    pass
if sys.argv[1] == "exec":
    os.execv("/bin/sh", ["sh", "-c", "exit 8"])
if sys.argv[1] == "kill":
    os.kill(os.getpid(), signal.SIGKILL)
os._exit(7)
END

for way in exit:7 exec:8 kill:137; do
	name=${way%:*}
	step "by $name"
	as_user sh -c 'exec </dev/null >/dev/null 2>&1; echo $$ >"$0.pid"; python3 ending.py "$0"; echo $? >"$0.status"' "$name" &
	eventually 30 "its threads run" as_user test -e "$name.ready"
	as_user cfs migrate "$(as_user cat "$name.pid")" node2
	wait $! || fail "the script has ended with the status $?"
	must_be "the status of the process" "$(as_user cat "$name.status")" "${way#*:}"
done
