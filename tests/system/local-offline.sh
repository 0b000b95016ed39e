#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A job whose home node does not answer goes on with its copies of local files, and can move on.
# Its changes reach the home node when that is back.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3

on node1 sh -c 'cd /var/log; echo input >input; echo other >other; echo 1 >log; echo 1 >both'
start_driven main env -C /var/log
does 'inp = open("input"); log = open("log", "a", buffering=1); both = open("both", "r+", buffering=1)
os.mkdir("own"); save("own/early", "early"); save("own/gone", "")'
move_to node2
does 'print(2, file=log); save("own/later", "later"); os.stat("other")
db = sqlite3.connect("db", isolation_level=None); db.execute("create table t(a)")'

step "home is cut off"
lab cut node1
via=node2
gives 'inp.read() + open("own/early").read() + open("own/later").read()' $'input\nearlylater'
gives 'open("other")' EIO
gives 'os.listdir(".")' EIO
gives 'db.execute("insert into t values(1)")' "OperationalError: disk I/O error"
does 'print(3, file=log); print("job", file=both); os.unlink("own/gone"); save("/tmp/new", "new"); db.close()'

step "it moves on"
on node2 cfs migrate "$(running node2 -x python3)" node3
gives 'sorted(os.listdir("own"))' "['early', 'later']"
does 'print(4, file=log); os.rename("own/later", "own/renamed")'

step "home is back"
on node1 sh -c 'echo home >/var/log/both'
lab heal node1
eventually 60 "the changes arrive" on node1 test ! -e /var/log/own/later
gives 'open("other").read().strip()' other
does 'print(5, file=log); print("more", file=both)'
at_home 'cd /var/log; cat log both both.cfs /tmp/new; echo own/*' $'1\n2\n3\n4\n5\nhome\njob\nmore\nnewown/early own/renamed'
lab log node3 | grep -q 'is back, and has its changes' || fail "node3's log does not tell"

step "home reboots, and has an empty /tmp"
on node1 sh -c 'echo script >/tmp/script'
does 'script = open("/tmp/script"); idle = open("/tmp/idle", "a", buffering=1); print(1, file=idle)
os.mkdir("/tmp/dir"); save("/tmp/dir/closed", "closed")
nameless = open("/tmp/nameless", "w+", buffering=1); os.unlink("/tmp/nameless"); print("kept", file=nameless)'
move_to node2
on node2 pkill -STOP -x cfs-home
lab kill node1 cfs-migrated
on node1 sh -c 'rm -r /tmp/*'
on node2 pkill -CONT -x cfs-home
gives $'print(2, file=idle); nameless.seek(0)\nscript.read() + nameless.read() + open("/tmp/dir/closed").read()' $'script\nkept\nclosed'
eventually 60 "the log is at home again" on node1 grep -qs 2 /tmp/idle
at_home 'cat /tmp/idle' $'1\n2'

step "home crashes, and loses writes that were not synced"
on node1 sh -c 'echo 1 >/var/log/given'
main=("$job" "$pid" "$n")
start_driven given sh -c 'exec "$@" 5>>/var/log/given' sh setpriv --reuid 1000 --regid 1000 --clear-groups
does 'small = open("/tmp/small", "wb", 0); large = open("/tmp/large", "wb", 0); large.truncate(100 << 20)'
move_to node3
does 'small.write(b"new"); large.write(b"new")'
lab cut node1
gives 'os.write(5, b"2")' EIO
# On tmpfs, a store into a page that was read first leaves the times alone, as a crash can.
on node1 python3 -c 'import mmap; f = open("/tmp/small", "r+b"); m = mmap.mmap(f.fileno(), 0); m[:] = m[:].upper()'
on node1 sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot
	mount --bind /run/boot /proc/sys/kernel/random/boot_id'
lab heal node1
eventually 60 "the small file arrives" on node1 grep -q new /tmp/small
gives 'os.fsync(small.fileno()), os.write(5, b"3")' "(None, 1)"
gives 'os.fsync(large.fileno())' EIO
gives 'os.fsync(large.fileno())' None
stop_driven
job=${main[0]} pid=${main[1]} n=${main[2]}

step "the job returns"
move_to home
does 'print(6, file=log)'
at_home 'tail -n 2 /var/log/log' $'5\n6'

step "a user's removed file keeps its owner, and moves on"
start_driven removed setpriv --reuid 1000 --regid 1000 --clear-groups
does 'nameless = open("/tmp/removed", "w+b", 0); os.chmod("/tmp/removed", 0o640); os.unlink("/tmp/removed"); nameless.write(b"kept")'
move_to node3
lab cut node1
gives 'st = os.fstat(nameless.fileno())
st.st_uid, st.st_gid, oct(st.st_mode & 0o777)' "(1000, 1000, '0o640')"
on node3 cfs migrate "$(running node3 -U 1000 -x python3)" node2
gives 'os.pread(nameless.fileno(), 9, 0).decode()' kept
