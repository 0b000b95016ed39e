#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A user's program moves, is saved and restarts after an upgrade has replaced or removed its files.
# It keeps the versions that it had, and the nodes keep theirs.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program perl
requires_program setpriv
trap lab_cleanup EXIT

app=/usr/src/app	# each node gets a filesystem of its own there
as_user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
libc=$(ldd "$(command -v perl)" | awk '/libc\.so/ { print $3 }')

# As a package manager does, by a rename. The last line of each file tells its version.
upgrade() # NODE VERSION
{
	on "$1" bash -euc 'mkdir -p "$1/lib"; cd "$1"
		put() { { cat "$1"; printf "\n%s\n" "$3"; } >new; chmod 755 new; mv new "$2"; }
		put "$(command -v perl)" program "$3"
		put "$2" lib/libc.so.6 "$3"
		put <(seq -f "$3.%02g" 1 99) data "$3"' bash "$app" "$libc" "$2"
}
local_pid() { on "$1" pgrep -u 1234 -xn program; }
runs_on() { local_pid "$1" >/dev/null; }
is_gone() { ! runs_on "$1"; }
has_said() { [[ $(on node1 tail -n 1 /cluster/w/out) == "$1" ]]; }
reads() { on "$1" kill -USR1 "$(local_pid "$1")"; eventually 30 "it reads $2 on $1" has_said "$2"; } # NODE LINE
finish() { on "$1" kill "$(local_pid "$1")"; eventually 30 "it has ended" is_gone "$1"; }
begin()
{
	on node1 sh -c "cd /cluster/w; : >out; chmod 666 out; exec setsid -f ${as_user[*]} env LD_LIBRARY_PATH=$app/lib \
		$app/program run.pl $app/data </dev/null >>out 2>&1"
	eventually 30 "it runs" has_said ready
	pid=$(local_pid node1)
}
move() { on node1 "${as_user[@]}" cfs migrate "$pid" "$1"; }
restart() # CHECKPOINT
{
	on node1 sh -c "cd /cluster/w; exec setsid -f ${as_user[*]} cfs restart --force $1 </dev/null >/dev/null 2>restart.err"
	eventually 60 "$1 has restarted" is_running_again
}
is_running_again() { runs_on node1 && on node1 grep -q '^TracerPid:.0$' "/proc/$(local_pid node1)/status"; }
# Prints the name, owner, mode and version of the program, its library and its open file.
files_on()
{
	on "$1" bash -c 'cd "/proc/$1"
		for link in exe "map_files/$(grep -m1 libc.so maps | cut -d" " -f1)" fd/3; do
			echo "$(readlink "$link") $(stat -Lc "%u %a" "$link") $(tail -n 1 "$link")"
		done' bash "$(local_pid "$1")"
}
must_have() # NODE VERSION [SUFFIX]
{
	must_be "its files on $1" "$(files_on "$1")" "$(printf "$app/%s${3:+ $3} 0 755 $2\n" program lib/libc.so.6 data)"
}

lab up 3
on node1 install -d -o 1234 /cluster/w
on node1 tee /cluster/w/run.pl >/dev/null <<'END'
open my $data, "<", $ARGV[0] or die;
$| = 1;
$SIG{USR1} = sub { sysread $data, my $line, 6; print $line };
print "ready\n";
sleep while 1;
END
for node in node1 node2 node3; do
	on $node mount -t tmpfs -o mode=755 programs /usr/src
	upgrade $node v1
done

step "its node is upgraded; a node that is not has the same files"
begin
reads node1 v1.01
on node1 "${as_user[@]}" cfs checkpoint "$pid" /cluster/w/before
upgrade node1 v2
must_be "cantmove" "$(on node1 cat "/cluster/proc/$pid/cantmove")" ""
on node1 "${as_user[@]}" cfs checkpoint "$pid" /cluster/w/after
move node2
must_have node2 v1
reads node2 v1.02

step "the next node has another version"
upgrade node3 v3
on node1 cfs migrate --dry-run "$pid" node3
move node3
must_have node3 v1 "(deleted)"
reads node3 v1.03
must_be "node3's own files" "$(on node3 sh -c "cd $app; find . -type f | sort | xargs tail -qn 1" | xargs)" "v3 v3 v3"
end_if_short

step "the copies cannot be changed, and travel on, also to a node without the program"
must_fail "Read-only" on node3 chmod u+s "/proc/$(local_pid node3)/exe"
on node1 "${as_user[@]}" cfs checkpoint "$pid" /cluster/w/away
on node2 rm -r $app
move node2
must_have node2 v1 "(deleted)"
move node1
must_have node1 v1 "(deleted)"
reads node1 v1.04
finish node1

step "checkpoints from before and after the upgrade restart"
for saved in before:v1.02 after:v1.02 away:v1.04; do
	restart "${saved%:*}"
	must_have node1 v1 "(deleted)"
	reads node1 "${saved#*:}"
	finish node1
done

step "a library that its user has changed in the checkpoint is refused"
on node1 "${as_user[@]}" sh -c 'cd /cluster/w/before; printf X | dd of="$(grep -lax v1 library.* | head -n 1)" bs=1 seek=100 conv=notrunc status=none'
must_fail "changed since it was saved" on node1 "${as_user[@]}" cfs restart --force /cluster/w/before

step "a program that was not replaced needs its package on the target, but not each library"
begin
must_fail "missing-file $app/" move node2
upgrade node2 v2
on node2 rm $app/lib/libc.so.6
said=$(move node2 2>&1)
[[ $said == *"but node2 has another version of $app/lib/libc.so.6"* ]] || fail "the move says: $said"
must_be "its library" "$(files_on node2 | sed -n 2p)" "$app/lib/libc.so.6 (deleted) 0 755 v2"
must_fail "No such file" on node2 nsenter -m -t "$(local_pid node2)" cat $app/lib/libc.so.6
reads node2 v2.01
finish node2

step "a removed file that another process writes to stays"
begin
on node1 sh -c "exec setsid -f sleep 1000 >>$app/data </dev/null 2>&1"
on node1 rm $app/data
must_fail "gone-file fd 3 of $pid $app/data" move node2
reads node1 v2.01
