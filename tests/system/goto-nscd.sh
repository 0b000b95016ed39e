#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A process that has mapped the cache of nscd moves, and then looks up the users of its new node.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
nscd=$(PATH=$PATH:/var/lib/cfs-deps/nscd/usr/sbin command -v nscd) || skip "needs nscd (./install-deps --programs)"
requires_program perl
requires_program python3
requires_program setpriv
trap lab_cleanup EXIT

# User 1234 has another name on each node.
name_user() # NODE NAME
{
	on "$1" sh -c "{ grep -v :1234: /etc/passwd; echo $2:x:1234:1234::/:/bin/sh; } >/run/passwd && mount --bind /run/passwd /etc/passwd"
}
start_nscd() # NODE PERSISTENT
{
	on "$1" sh -c "mount -t tmpfs -o mode=755 cache /var/cache && mkdir -p /run/nscd /var/cache/nscd &&
		printf '%s passwd %s\n' enable-cache yes shared yes persistent $2 >/run/nscd.conf &&
		exec setsid -f $nscd -F -f /run/nscd.conf </dev/null >/dev/null 2>&1"
	eventually 30 "nscd listens on $1" on "$1" test -S /run/nscd/socket
}
local_pid() { on "$1" pgrep -u 1234 -xn perl; }
has_said() { [[ $(on node1 tail -n 1 /cluster/out) == "$1" ]]; }
lookups=0
finds() # NODE NAME
{
	on "$1" kill -USR1 "$(local_pid "$1")"
	eventually 30 "it finds $2 on $1" has_said "$((++lookups)) $2 $2"
}
cache_on() { on "$1" sed -n 's|.* \(/.*/nscd/.*\)|\1|p' "/proc/$(local_pid "$1")/maps"; }
looks_up_in_cache() # NODE NAME PATTERN
{
	finds "$1" "$2"
	# shellcheck disable=SC2053
	[[ $(cache_on "$1") == $3 ]] || fail "it has mapped '$(cache_on "$1")' on $1"
}

lab up 3
name_user node1 ann
name_user node2 bob
name_user node3 eve
start_nscd node1 yes
start_nscd node2 no
on node1 install -o 1234 /dev/null /cluster/out
# shellcheck disable=SC2016
on node1 sh -c 'cd /cluster; exec setsid -f setpriv --reuid 1234 --regid 1234 --clear-groups perl -e "$1" </dev/null >>out 2>&1' sh \
	'$| = 1; $SIG{USR1} = sub { print ++$n, " ", scalar getpwuid 1234, " ", scalar getpwuid 1234, "\n" }; print "ready\n"; sleep while 1'
eventually 30 "it runs" has_said ready
pid=$(local_pid node1)
looks_up_in_cache node1 ann /var/cache/nscd/passwd

step "it is saved, and moves to another nscd"
must_be "cantmove" "$(on node1 cat "/cluster/proc/$pid/cantmove")" ""
on node1 cfs checkpoint "$pid" /cluster/saved
on node1 cfs migrate "$pid" node2
looks_up_in_cache node2 bob '/run/nscd/db*'

step "it moves twice without a lookup, and then to a node without nscd"
on node1 cfs migrate "$pid" node3
on node1 cfs migrate "$pid" node1
looks_up_in_cache node1 ann /var/cache/nscd/passwd
on node1 cfs migrate "$pid" node3
looks_up_in_cache node3 eve ''

step "the checkpoint restarts"
on node3 kill "$(local_pid node3)"
on node2 sh -c 'cd /cluster; exec setsid -f cfs restart --force saved </dev/null >/dev/null 2>&1'
is_running() { on node2 grep -qs '^TracerPid:.0$' "/proc/$(local_pid node2)/status"; }
eventually 60 "it has restarted" is_running
lookups=1
finds node2 bob

step "cantmove knows of any other file that is mapped while a process writes to it"
on node1 sh -c 'seq 1000 >/run/table; exec setsid -f sleep 1000 >>/run/table </dev/null 2>&1'
on node1 sh -c 'cd /cluster; exec setsid -f python3 -c "$1" </dev/null >>out 2>&1' sh 'import mmap, os, signal
table = mmap.mmap(os.open("/run/table", os.O_RDONLY), 0, prot=mmap.PROT_READ)
print("mapped", flush=True)
signal.pause()'
eventually 30 "it has mapped the file" has_said mapped
said=$(on node1 cat "/cluster/proc/$(on node1 pgrep -xn python3)/cantmove")
[[ $said == "local-file map of "*"/run/table: a process has it open for writing"* ]] || fail "cantmove says: $said"
