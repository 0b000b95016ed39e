#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Birth times, and access times.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

sh_on() { on "$1" sh -ec "cd /cluster; $2"; } # NODE COMMANDS

lab up 3
eventually 30 "all are in sync" copies_in_sync node1 3

if linux_is_at_least 6.6; then
	step "the birth time is that of the creation, on every node"
	born=$(sh_on node2 ': >born; stat -c %z born')
	sh_on node2 'echo text >born; touch -d 2001-02-03 born; mv born moved; mknod device c 259 300'
	must_be "the birth time" "$(sh_on node3 'stat -c %w moved')" "$born"
	must_be "the rest of statx" "$(sh_on node3 'stat -c "%W %i %s %b %a %h %x %y %z %t:%T" moved device proc | cut -d " " -f 2-')" \
		"$(sh_on node2 'stat -c "%i %s %b %a %h %x %y %z %t:%T" moved device proc')"
else
	skip_scene "the birth time" "needs Linux 6.6"
fi

# Those of f, d and l that were read after their last change.
were_read()
{
	on "$1" python3 -c 'import os
os.chdir("/cluster")
print(*(n for n in "fdl" if os.lstat(n).st_atime_ns > os.lstat(n).st_ctime_ns))'
}
have_been_read() { [[ $(were_read "$1") == "$2" ]]; }
read_all='cat f >/dev/null; ls d; readlink l >/dev/null'

step "with noatime, and with O_NOATIME, a read leaves the access time"
on node2 sh -c 'umount /cluster && mount -t fuse.cfs -o noatime cfs /cluster'
sh_on node2 "echo text >f; mkdir d; ln -s f l; touch -h f d l; $read_all"
must_be "what was read" "$(were_read node2)" ""
on node3 python3 -c 'import os
os.read(os.open("/cluster/f", os.O_NOATIME), 9)
os.listdir(os.open("/cluster/d", os.O_NOATIME))'
must_be "what was read" "$(were_read node3)" ""

step "by default the first read sets it, and nothing else"
changed=$(sh_on node2 'stat -c "%y %z" f d l')
sh_on node3 "$read_all"
must_be "what the reader sees at once" "$(were_read node3)" "f d l"
eventually 30 "another node sees the access times" have_been_read node2 "f d l"
must_be "the other times" "$(sh_on node2 'stat -c "%y %z" f d l')" "$changed"
accessed=$(sh_on node3 'stat -c %x f d l')
must_be "the access times" "$(sh_on node3 "$read_all; stat -c %x f d l")" "$accessed"

step "so does the first read after a change, also from the kernel's cache"
must_be "the times" "$(on node3 python3 -c 'import os
fd = os.open("/cluster/f", os.O_RDONLY)
os.read(fd, 9)
os.chmod(fd, 0o600)
open("/cluster/f").read()
print(os.fstat(fd).st_atime_ns > os.fstat(fd).st_ctime_ns)')" True

step "so does a read of an empty file, of which the kernel says nothing"
sh_on node2 ': >empty; touch -d "40 days ago" empty; cfs sync'
must_be "the old files" "$(sh_on node1 'cat empty; find empty -atime +30')" ""

old_files() { sh_on "$1" 'find scratch -type f -atime +30 | wc -l'; }
has_old_files() { (($(old_files "$1") == $2)); }
make_old() { sh_on node3 'touch -d "40 days ago" scratch/*'; }

step "a cleaner on another node spares what was read, although it has cached the old times"
sh_on node3 'mkdir scratch; for i in $(seq 600); do echo input >scratch/$i; done'
make_old
must_be "the old files" "$(old_files node2)" 600
sh_on node1 'cat scratch/?* >/dev/null'
eventually 30 "none is old" has_old_files node2 0

step "so it does if the reader has a delegation, or unmounts at once"
sh_on node3 'touch -d "40 days ago" scratch/*; cat scratch/* >/dev/null; sleep 1'
eventually 30 "none is old" has_old_files node2 0
make_old
on node1 sh -c 'cat /cluster/scratch/* >/dev/null; umount /cluster && mount -t fuse.cfs cfs /cluster'
eventually 30 "none is old" has_old_files node2 0

step "a time that is set after the read stays"
make_old
sh_on node1 'tar --atime-preserve -c scratch | wc -c; cat scratch/1'
eventually 30 "one file was read" has_old_files node2 599

step "a file that stays open gets it from a read of cached pages"
must_be "the times" "$(on node3 python3 -c 'import os, time
fd = os.open("/cluster/f", os.O_RDONLY)
os.read(fd, 9)
os.utime(fd, ns=(1, os.fstat(fd).st_mtime_ns))
time.sleep(0.2)
os.pread(fd, 1, 0)
print(os.fstat(fd).st_atime_ns > os.fstat(fd).st_ctime_ns)')" True

step "a remount turns the updates on and off"
is_touched() # NODE
{
	sh_on "$1" 'touch -d "40 days ago" f; cat f >/dev/null; test -z "$(find f -atime +30)"'
}
is_untouched() { ! is_touched "$1"; }
on node2 mount -o remount,atime,relatime /cluster
eventually 30 "a read sets the time" is_touched node2
on node2 mount -o remount,noatime /cluster
eventually 30 "a read leaves it" is_untouched node2
