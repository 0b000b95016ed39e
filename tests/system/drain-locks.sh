#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# No process at home can take the locks of a job while that node is drained and reboots.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/net_agent.sh"
requires_lab
disk=$(mktemp -d /var/tmp/cfs-locks.XXXXXX) # A node's own directories are in memory.
clean_up()
{
	local status=$?
	set +e
	rm -rf "$disk"
	(exit $status)
	lab_cleanup
}
trap clean_up EXIT
chown 65534 "$disk"
[[ $(stat -f -c %T "$disk") != tmpfs ]] || skip "needs /var/tmp on a disk"

as_user() { on node1 setpriv --reuid 65534 --regid 65534 --clear-groups "$@" </dev/null; }
free_locks() { as_user python3 "$disk/rival.py" "$disk"; }
are_free() { [[ $(free_locks) == "$1" ]]; }
has_no() { ! on node1 pgrep -x "$1" >/dev/null; }
stop_cfsd()
{
	on node1 sh -c 'kill $(pgrep -x cfsd)'
	for program in cfsd cfs-migrated; do eventually 60 "$program stops" has_no $program; done
}
flock_says() { agent_says "$1" "kept.update({'$2': (f := open('$2', 'a'))}), __import__('fcntl').flock(f, ${3:-2})" "(None, None)"; }
lockf_says() { agent_says job "__import__('fcntl').lockf(kept['records'], $1, 1, $2)" None; } # HOW BYTE
sql_says() { agent_says job "kept['db'].execute('$1').fetchall()" "$2"; }

lab up 3
on node1 cfs upgrade --wait >/dev/null
on node1 cfs balance off
on node1 install -d -m 1777 /run/lock
agents_prepare
on node1 tee "$disk/rival.py" >/dev/null <<'END'
import fcntl, sqlite3, sys
disk = sys.argv[1]
def flock(path, how=fcntl.LOCK_EX):
    return lambda: fcntl.flock(open(path, "a"), how | fcntl.LOCK_NB)
def byte(at):
    return lambda: fcntl.lockf(open(disk + "/records", "a"), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, at)
def is_free(take):
    try:
        take()
    except (BlockingIOError, sqlite3.OperationalError):
        return False
    return True
locks = dict(tmp=flock("/tmp/lock"), run=flock("/run/lock/job"), read=flock(disk + "/shared", fcntl.LOCK_SH),
             write=flock(disk + "/shared"), byte1=byte(1), byte2=byte(2), byte3=byte(3), ended=flock(disk + "/ended"),
             db=lambda: sqlite3.connect(disk + "/db", timeout=0).execute("insert into t values(0)"))
print(*(name for name, take in locks.items() if is_free(take)))
END

step "the drain names a lock on a disk that the boot does not wait for"
fstab_has() { on node1 sh -c 'echo "$0" >/etc/fstab' "$1"; }
drain_names_it() { must_fail "lock ($disk/late/lock): after the boot" on node1 cfs node drain --processes --dry-run node1; }
on node1 sh -c 'install -d -o 65534 $0; mount --bind $0 $0' "$disk/late"
agent_start node1 late
late=$(agent_pid node1 late)
flock_says late "$disk/late/lock"
on node1 sh -c 'echo 1 >/cluster/proc/$0/balance' "$late"
fstab_has ""
drain_names_it
on node1 cfs migrate "$late" node2
for option in nofail _netdev noauto,x-systemd.automount; do
	fstab_has "/dev/late $disk/late ext4 noatime,$option"
	drain_names_it
done
fstab_has "/dev/late $disk/late/ ext4 noatime"
on node1 cfs node drain --processes --dry-run node1
on node1 sh -c 'echo KILL >/cluster/proc/$0/signal' "$late"
eventually 30 "the job has ended" on node1 flock -n "$disk/late/lock" true

step "two jobs take locks, before and after their move"
agent_start node1 job
agent_start node1 other
job=$(agent_pid node1 job)
other=$(agent_pid node1 other)
flock_says job /tmp/lock
flock_says other "$disk/ended"
agent_says job "kept.update(records=open('$disk/records', 'a'))" None
lockf_says 2 1
agent_says job "kept.update(db=__import__('sqlite3').connect('$disk/db', isolation_level=None))" None
sql_says 'pragma journal_mode=wal' "[('wal',)]"
sql_says 'create table t(a)' '[]'
on node1 cfs migrate "$job" node2
on node1 cfs migrate "$other" node3
flock_says job /run/lock/job
flock_says job "$disk/shared" 1
lockf_says 2 3
sql_says 'insert into t values(1)' '[]'
on node1 cfs node drain --processes node1
must_be "the free locks" "$(free_locks)" "read byte2"

step "they stay while cfsd is stopped, and when it is back"
stop_cfsd
must_be "the free locks" "$(free_locks)" "read byte2"
lab start node1
sql_says 'insert into t values(2)' '[]'
agent_says other "os.path.exists('/tmp/lock')" True
eventually 10 "cfs-migrated has them" has_no cfs-home
must_be "the free locks" "$(free_locks)" "read byte2"

step "node1 shuts down"
on node1 touch /run/cfs/shutting-down
stop_cfsd
on node1 flock /var/lib/cfs/tmp-files true
on node1 cfs-home /var/lib/cfs - release 0 0
eventually 10 "no process keeps a filesystem busy" has_no cfs-home
lab crash node1
on node1 sh -c 'rm -rf /tmp/* /run/lock/* /run/cfs/shutting-down; cat /proc/sys/kernel/random/uuid >/run/boot
	mount --bind /run/boot /proc/sys/kernel/random/boot_id'

step "meanwhile one job gives up a lock, and the other one dies"
lockf_says 8 3
on node3 sh -c 'kill -KILL $(pgrep -x "cfs-(job|home)")'

step "the next boot takes the locks before cfsd starts"
on node1 sh -c 'cfs-home /var/lib/cfs - boot 0 0 </dev/null >/run/boot.log 2>&1'
must_be "what it has logged" "$(on node1 cat /run/boot.log)" ""
must_be "the free locks" "$(free_locks)" "read byte2"

step "the job gets those that it still holds"
lab start node1
eventually 30 "the other byte is free" are_free "read byte2 byte3"
sql_says 'insert into t values(3)' '[]'
sql_says 'select sum(a) from t' '[(6,)]'
agent_says job "kept['/tmp/lock'].write('x'), kept['/run/lock/job'].write('x'), kept['/tmp/lock'].close(), kept['/run/lock/job'].close()" "(1, 1, None, None)"
eventually 5 "it can release them" are_free "tmp run read byte2 byte3"
must_be "what it has written" "$(on node1 cat /tmp/lock /run/lock/job)" xx

step "the lock of the ended job is released"
eventually 90 "it is free" are_free "tmp run read byte2 byte3 ended"

step "the others come home"
on node1 cfs node drain --undo node1
on node1 cfs migrate "$job" node1
must_be "the free locks" "$(free_locks)" "tmp run read byte2 byte3 ended db"
agent_was_not_told job
