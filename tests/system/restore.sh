#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The manual's commands for backup and restore give back every attribute of every entry, in any
# order of the archives. The commands are read from docs/backups.md.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

run() { on node1 bash -eo pipefail -c "$1"; }
# To list a tree is to read it, and the lists have access times.
tree() { on node1 sh -c 'mount -o remount,noatime /cluster && exec python3 - "$@"' sh "$@" <"$CFS_SRCDIR/tests/lib/odd_tree.py"; }

# The command of the manual that matches PATTERN, for a tree in DIR and archives in $backup.
manual() # PATTERN DIR
{
	sed -n '/^## Files/,/^## A state/p' "$CFS_SRCDIR/docs/backups.md" |
		sed -e ':a' -e '/\\$/{N; s/\\\n//; ba}' | grep -m 1 -- "$1" |
		sed "s| /cluster| $2|; s|/backup/|$backup/|" || fail "the manual has no command $1"
}

# Each of these restores one archive to the tree in DIR.
import_root() { manual '^cfs import .*root\.tar' "$1"; }
import_home() { manual '^cfs import .*home\.tar' "$1"; }
import_all() { import_root "$1" | sed 's/root\.tar/cluster.tar/'; }
tar_home() { manual '^tar .*-xf .*home\.tar' "$1"; }
tar_root() { tar_home "$1" | sed 's|/home | |; s/home\.tar/root.tar/'; }
acls_home() { echo "$(tar_home "$1") --acls"; }
acls_root() { echo "$(tar_root "$1") --acls"; }

nr=0
# HOME says what /home is in the new tree: a filesystem, or a directory that is made when needed.
check() # LIST-COMMAND EXPECTED HOME RESTORE...
{
	local list=$1 expected=$2 home=$3 dir=/cluster/copies/$((++nr)) restore command said
	shift 3
	step "$*, with home as a $home"
	run "mkdir $dir"
	[[ $home != filesystem ]] || run "cfs fs create home$nr --at $dir/home >/dev/null"
	for restore; do
		command=$("$restore" "$dir")
		[[ $restore != *_home ]] || run "mkdir -p $dir/home"
		said=$(run "$command" 2>&1) || fail "$command: $said"
	done
	diff <(echo "$expected") <(tree "$list" "$dir") | cut -c 1-400 || fail "the restored tree differs"
}

export_both()
{
	run "cfs sync; mkdir -p $backup"
	lab kill node1
	run "$(manual '^cfs export root' -); $(manual '^cfs export home' -)"
	lab start node1
}

lab up 1
run 'cfs fs create home --at /cluster/home' >/dev/null
for dir in /cluster/home /cluster; do
	tree make $dir
	tree add-rights $dir
done
run 'chown 9:10 /cluster/home'
unprotected=$(tree list-all /cluster)
backup=/tmp/backup
run "mkdir $backup; $(manual '^tar .*-cf' /cluster)"
run 'tar -C /cluster --format=pax --acls --sparse -cf /tmp/acls-as-text.tar ./team/heir'
tree add-extremes /cluster/home
tree add-extremes /cluster
all=$(tree list-all /cluster)
most=$(tree list /cluster)
export_both

# Whatever is made in this directory inherits its default ACL.
run 'chattr -i /cluster; mkdir /cluster/copies'
check list-all "$all" filesystem import_root import_home
end_if_short
check list-all "$all" filesystem import_home import_root
check list-all "$all" directory import_root import_home import_root
check list-all "$unprotected" filesystem import_all
check list-all "$all" directory import_all import_home import_root
for kind in tar acls; do
	check list "$most" filesystem "${kind}_root" "${kind}_home"
	check list "$most" directory "${kind}_home" "${kind}_root"
done

step "an archive without flags leaves those of the files that it replaces"
run "$(import_all /cluster/copies/1)" 2>/dev/null
must_be "the flags" "$(tree list-all /cluster/copies/1 | sed 's/.* //')" "$(awk '{ print $NF }' <<<"$all")"

step "ACLs that tar has stored only as text"
run 'mkdir /cluster/copies/text; cfs import /cluster/copies/text </tmp/acls-as-text.tar'
must_be "the directory" "$(tree list /cluster/copies/text/team/heir)" "$(tree list /cluster/team/heir)"

step "an import names what it replaces"
run 'mkdir -p /tmp/over/gone; cd /tmp/over; echo old | tee same edited >gone/f; touch -d yesterday same edited
	tar -cf ../over.tar --sort=name .; rm -r gone; echo new >edited'
must_be "the preview" "$(run 'cfs import --dry-run /tmp/over </tmp/over.tar')" \
	$'would replace the newer file ./edited\nwould replace ./same'
must_be "what the preview has left" "$(run 'cd /tmp/over; ls -A; cat edited')" $'edited\nsame\nnew'
said=$(run 'cfs import /tmp/over </tmp/over.tar 2>&1')
[[ $said == *"replaced the newer file ./edited"*"were replaced: 2"* ]] || fail "it said: $said"

step "bad archives"
run 'mkdir /tmp/in /tmp/out /tmp/bad; cd /tmp/bad; echo text >f; ln -s /tmp/out link'
must_fail "ends too early" run "head -c 100000 $backup/home.tar | cfs import /cluster/copies/text"
must_fail "ends too early" run 'cfs import /tmp/in </dev/null'
run 'seq 100000 >/tmp/bad/long; echo old >/tmp/in/long; tar -C /tmp/bad -cf /tmp/long.tar long'
must_fail "ends too early" run 'head -c 100000 /tmp/long.tar | cfs import /tmp/in'
run 'ln /tmp/bad/long /tmp/bad/first; tar -C /tmp/bad -cf /tmp/link.tar first long; tar -f /tmp/link.tar --delete first'
must_fail "No such file" run 'cfs import /tmp/in </tmp/link.tar'
must_be "what was there before" "$(run 'cd /tmp/in; ls -A; cat long; rm long')" $'long\nold'
must_fail "no tar archive" run "gzip <$backup/home.tar >/tmp/home.gz; cfs import /tmp/in </tmp/home.gz"
must_fail "more data follows" run "cat $backup/home.tar $backup/home.tar | cfs import /cluster/copies/text"
must_fail "create it" run "cfs import /tmp/missing <$backup/home.tar"
must_fail "is left out" run 'tar -C /tmp/bad -cP --transform "s|^f|../out/f|" f | cfs import /tmp/in'
must_fail "Not a directory" run 'tar -C /tmp/bad -c --transform "s|^f|link/f|" link f | cfs import /tmp/in'
must_be "what was written outside" "$(run 'ls /tmp/out')" ""

step "a filesystem without ACLs gives the group nothing"
must_fail "cannot set its attribute system.posix_acl_access" \
	run "mount -t ramfs ramfs /tmp/in; tar -C /cluster --xattrs -c cut | cfs import /tmp/in"
must_be "the mode" "$(run 'stat -c %a /tmp/in/cut')" 700

step "the archives of release 0.2.0"
backup=/tmp/old
on node1 sh -c "mkdir $backup; tar -C $backup -xJ" <"$CFS_SRCDIR/tests/fixtures/exports-0.2.0.tar.xz"
old=$(run "cat $backup/list-all")
for home in filesystem directory; do
	check list-all "$old" $home import_root import_home
	check list-all "$old" $home import_home import_root
done
