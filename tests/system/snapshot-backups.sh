#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The recipes of docs/snapshots.md work as typed, and PostgreSQL starts cleanly from a copy of each
# of 20 snapshots that were taken under pgbench.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
for program in python3 jq restic borg smbclient; do requires_program $program; done
samba=/opt/cfs-test-samba
[[ -x $samba/usr/sbin/smbd ]] || skip "Samba is missing (./install-deps --programs)"
pg=$(find /opt/cfs-test-servers /usr/lib/postgresql -name pg_amcheck -printf '%h\n' -quit 2>/dev/null || true)
[[ $pg ]] || skip "PostgreSQL is missing (./install-deps --programs)"
trap lab_cleanup EXIT
page=$CFS_SRCDIR/docs/snapshots.md

lab up 3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
step "the examples"
python3 "$CFS_SRCDIR/tests/lib/examples.py" "$page" timeout -k 2 600 "$CFS_SRCDIR/tests/lab" exec node1 -- env --default-signal

step "the next backups read only what has changed"
in_home() { on node1 env -C /cluster/home RESTIC_REPOSITORY=/tmp/restic RESTIC_PASSWORD=choose-one bash -eo pipefail -c "$1" </dev/null; }
# borg does not trust the newest file of a backup, and tar's recipe rounds the time down to a second.
in_home 'echo 1 >same; sleep 1; echo 1 >edited; sleep 1
	../in-snapshot restic backup -q .; ../in-snapshot borg create /tmp/borg::one .
	mkdir /tmp/late; printf "#!/bin/sh\necho 2 >/cluster/home/edited; sleep 1; exec /bin/tar \"\$@\"\n" >/tmp/late/tar
	chmod +x /tmp/late/tar; PATH=/tmp/late:$PATH sh -e ../tar-home /tmp/one.tar'
must_be "what restic reads" "$(in_home '../in-snapshot restic backup --json . | jq -s "last | .files_new + .files_changed"')" 1
must_be "what borg reads" "$(in_home '../in-snapshot borg create --list /tmp/borg::two . 2>&1 | sed -n "s/^[AM] //p"')" edited
must_be "what tar reads" "$(in_home 'sh -e ../tar-home /tmp/two.tar; tar -tf /tmp/two.tar | grep -v /$')" ./edited

step "a copy that was made writable takes no more streams"
on node1 cfs snapshot writable copy
on node1 cfs snapshot create home wed
must_fail "it is writable" on node1 sh -c 'cfs snapshot send home wed --since tue | cfs snapshot receive copy'

step "Samba shows previous versions"
{
	printf '[global]\nmap to guest = bad user\nguest ok = yes\ninterfaces = lo\nbind interfaces only = yes\n'
	printf '%s = /tmp/samba\n' {private,lock,state,cache,pid}' directory' 'private dir' 'ncalrpc dir'
	printf 'log file = /tmp/samba/log\n'
	sed -n '/^```ini/,/^```$/{//!p}' "$page"
} | on node2 sh -c 'mkdir /tmp/samba; cat >/tmp/smb.conf'
libs=$samba/usr/lib/$(uname -m)-linux-gnu
# From Samba 4.21 on, the modules are in the package that is only unpacked.
on node2 mount -t overlay -o "lowerdir=$libs/samba:${libs#"$samba"}/samba" modules "${libs#"$samba"}/samba"
on node2 env LD_LIBRARY_PATH="$libs:$libs/samba" sh -c '"$0" -s /tmp/smb.conf -D </dev/null >/dev/null 2>&1' $samba/usr/sbin/smbd
smb() { on node2 smbclient -s /tmp/smb.conf -N //127.0.0.1/home -c "$1" </dev/null; }
eventually 30 "Samba answers" smb ls >/dev/null
version=$(smb 'allinfo ann/thesis.tex' | grep -m1 '^@GMT-') || fail "Samba lists no previous version"
smb "get $version/ann/thesis.tex /tmp/previous"
must_be "the previous version" "$(on node2 cat /tmp/previous)" "a good start"

step "PostgreSQL"
postgres() # NODE PROGRAM ARGUMENT...
{
	on "$1" setpriv --reuid=65534 --regid=65534 --clear-groups env -C / PGHOST=/tmp PGDATABASE=postgres \
		LD_LIBRARY_PATH="$pg/../../../$(uname -m)-linux-gnu" "$pg/$2" "${@:3}" </dev/null
}
start() { postgres "$1" pg_ctl -D "$2" -l /tmp/postgres.log -w -t 300 -o '-k /tmp -h "" -c checkpoint_timeout=30 -c shared_buffers=2MB' start >/dev/null; }
on node2 install -d -o 65534 -m 700 /cluster/db
postgres node2 initdb -k -A trust /cluster/db >/dev/null
start node2 /cluster/db
postgres node2 pgbench -qi
postgres node2 pgbench -n -c 4 -T 600 >/dev/null 2>&1 &
for i in {1..20}; do
	sleep 0.5
	on node1 cfs snapshot create root "s$i" >/dev/null
	((i != 10)) || on node1 cfs fs move root node3 >/dev/null
done
postgres node2 pg_ctl -D /cluster/db -w -m fast stop >/dev/null
last=0
for i in {1..20}; do
	on node3 sh -ec 'rm -rf /tmp/db; cp -a "$0" /tmp/db; rm /tmp/db/postmaster.pid' "/cluster/db/.snapshots/s$i"
	start node3 /tmp/db
	postgres node3 pg_amcheck --install-missing --heapallindexed --parent-check
	read -r count difference < <(postgres node3 psql -AtF ' ' -c 'select count(*),
		coalesce(sum(delta), 0) - (select sum(abalance) from pgbench_accounts) from pgbench_history')
	must_be "the accounts against the history in s$i" "$difference" 0
	((count >= last)) || fail "s$i has $count transactions, and the snapshot before $last"
	last=$count
	postgres node3 pg_ctl -D /tmp/db -w -m immediate stop >/dev/null
done
((last > 0)) || fail "pgbench has not run"
echo "the last snapshot has $last transactions"
