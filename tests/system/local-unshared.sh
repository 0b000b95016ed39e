#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What a moved job cannot share with the processes at home gives a warning, and only when such a
# process exists. cfs node drain objects to jobs whose local files would not outlive a reboot.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3
on node1 cfs balance off

export PATH=/usr/bin:$PATH
ann=(setpriv --reuid 1234 --regid 1234 --clear-groups env -C /tmp)
spawn() { on node1 sh -c 'setsid -f "$@" </dev/null >/dev/null 2>&1' sh "${ann[@]}" "$@"; }
is_warned() { on node1 grep -q "$1" /cluster/driven/warnings; }
has_said() { [[ $said == *"$1"* ]] || fail "it said: $said; expected to see: $1"; }

step "a move is refused while a watcher at home would take the open file for closed"
on node1 "${ann[@]}" mkdir out
on node1 "${ann[@]}" touch /dev/shm/input
start_driven job "${ann[@]}"
does 'os.dup2(os.open("/cluster/driven/warnings", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 2)
result = open("out/result", "w")'
must_be "the dry run's warnings" "$(on node1 cfs migrate --dry-run "$pid" node2 2>&1 >/dev/null)" ""
spawn python3 -c 'import ctypes, os
libc = ctypes.CDLL(None)
events = libc.inotify_init()
libc.inotify_add_watch(events, b"out", 8)
open("watching", "w")
os.read(events, 4096)
open("seen-closed", "w")'
eventually 30 "the watcher runs" on node1 test -e /tmp/watching
for option in --dry-run ""; do
	must_fail "/tmp/out/result: process" on node1 cfs migrate $option "$pid" node2
done
on node1 test ! -e /tmp/seen-closed || fail "the watcher has got IN_CLOSE_WRITE"
does 'result.close()'
eventually 30 "the watcher gets IN_CLOSE_WRITE" on node1 test -e /tmp/seen-closed
must_be "what the move says" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""

step "a mapping and FIFOs that a process at home uses too"
does 'for name in ("own", "both"):
    save(name, "x" * 4096)
    os.mkfifo(name + ".fifo")
os.mkfifo("awaited.fifo")
maps = [mmap.mmap(os.open(name, os.O_RDWR), 4096) for name in ("own", "both")]
fifos = [os.open(name + ".fifo", os.O_RDWR) for name in ("own", "both")]
import threading; threading.Thread(target=open, args=["awaited.fifo"]).start()'
spawn python3 -c 'import mmap, os
m = mmap.mmap(os.open("both", os.O_RDWR), 4096)
os.open("both.fifo", os.O_RDWR)
open("awaited.fifo", "w")'
for what in "mapping of /tmp/both" "FIFO /tmp/both.fifo" "FIFO /tmp/awaited.fifo"; do
	eventually 60 "the job is told of the $what" is_warned "the $what is not shared with process"
done
! is_warned /tmp/own || fail "the job was warned of a file that it has to itself"

step "the job's own copy, which waits at home until its return is decided, is no such process"
lab kill node3
CFS_FAULT=move_source_voted:stop lab start node3
earlier=("$job" "$pid" "$n")
start_driven slow "${ann[@]}"
does 'os.dup2(os.open("/cluster/driven/warnings", os.O_WRONLY | os.O_APPEND), 2)
os.mkfifo("slow.fifo"); fifo = os.open("slow.fifo", os.O_RDWR)'
eventually 60 "node3 takes processes" on node1 cfs migrate --dry-run "$pid" node3 2>/dev/null
move_to node3 2>/dev/null
move_to node1 2>/dev/null &
mover=$!
eventually 60 "the move stands still" on node3 pgrep -r T -x cfs-migrated >/dev/null
sleep 4 # for several checks of the job
on node3 pkill -CONT -x cfs-migrated
wait "$mover"
! is_warned /tmp/slow.fifo || fail "the job was warned of its own copy"
stop_driven
lab kill node3
lab start node3
job=${earlier[0]} pid=${earlier[1]} n=${earlier[2]}

step "home takes a lock in a system directory"
for node in node1 node2; do on $node install -m 666 /dev/null /run/free.lock; done
does 'lock = open("/run/free.lock", "w"); fcntl.flock(lock, fcntl.LOCK_EX)'
eventually 30 "home has the lock" on node1 sh -c '! flock -n /run/free.lock true'
stop_driven

step "record locks in /dev/shm cover the same bytes at home, and keep the job away"
locked_bytes_are()
{
	[[ $(on node1 python3 -c 'import os
fd = os.open("/dev/shm/ranges", os.O_RDWR)
for byte in range(10):
    os.lseek(fd, byte, os.SEEK_SET)
    try: os.lockf(fd, os.F_TEST, 1)
    except OSError: print(byte, end="")') == "$1" ]]
}
start_driven ranges "${ann[@]}"
does 'f = open("/dev/shm/ranges", "w")'
move_to node2
does 'for start in 2, 6: fcntl.lockf(f, fcntl.LOCK_EX, 2, start)'
eventually 30 "home has both ranges" locked_bytes_are 2367
does 'fcntl.lockf(f, fcntl.LOCK_UN, 2, 2)'
eventually 30 "home releases the first" locked_bytes_are 67
must_fail "this lock cannot return home" on node1 cfs migrate --dry-run "$pid" home
must_fail "this lock cannot return home" on node1 cfs migrate "$pid" home
does 'fcntl.lockf(f, fcntl.LOCK_UN)'
move_to home
eventually 30 "home releases the second" locked_bytes_are ""
stop_driven

step "home takes a lock that only a mapping keeps, until the file is unmapped"
start_driven mapped "${ann[@]}"
move_to node2
does 'libc = ctypes.CDLL(None); libc.mmap.restype = ctypes.c_void_p
with open("/dev/shm/ranges", "w+") as f:
    fcntl.flock(f, fcntl.LOCK_EX)
    address = ctypes.c_void_p(libc.mmap(None, 4096, 1, 1, f.fileno(), None))'
eventually 60 "home has the lock" on node1 sh -c '! flock -n /dev/shm/ranges true'
does 'libc.munmap(address, 4096)'
eventually 60 "home releases it" on node1 flock -n /dev/shm/ranges true
stop_driven

step "a job wants copies of the new files beside its own, but not of other jobs' files"
on node1 sh -c 'mount -t tmpfs home /home; install -d -o 1234 /home/ann /home/ann/own'
sleep 0.1 # A directory of the 30 ms before the job counts as the job's own.
start_driven tidy "${ann[@]}"
does 'os.chdir("/home/ann/own"); save("made", "1")'
on node1 "${ann[@]}" sh -c 'mkdir /home/ann/other; echo 2 >/home/ann/other/made'
move_to node3
wanted=$(on node3 sh -c 'grep -az made$ /proc/$(pgrep -of "^cfs-home .* files ")/fd/3/home-wanted.img | tr -d "\0"')
must_be "the wanted files" "$wanted" fhome/ann/own/made
stop_driven

step "a drain objects if the files in /tmp will not fit"
spawn cfs run --node node1 sleep 1001
eventually 30 "the job runs" on node1 pgrep -fx 'sleep 1001' >/dev/null
on node1 pkill -u 1234 -f 'python3|sleep 1000'
on node1 sh -c 'mkdir -p /var/lib/cfs/tmp-files; mount -t tmpfs -o size=8m store /var/lib/cfs/tmp-files'
on node1 "${ann[@]}" fallocate -l 5M large
said=$(on node1 cfs node drain --processes node1 2>&1) && fail "the drain has succeeded"
has_said "and the node can save 4 MiB"
must_fail "and the node can save 4 MiB" on node2 cfs node drain --processes node1
on node1 rm /tmp/large
on node1 cfs node drain --processes node1
