#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved process sees each change of a file at home, even if the file keeps its size and its times.
# Before Linux 6.13 all changes within one tick of the clock get the same time, and on ramfs they still do.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 2

# At home, a server writes each number that it is sent over the one in the file, and then answers.
on node1 sh -c 'mount -t tmpfs -o mode=755 media /media; mkdir /media/ram; mount -t ramfs ram /media/ram
	printf 0000 >/media/ram/number
	setsid -f python3 -c "$0" </dev/null >/dev/null 2>&1' '
import os, socket
number = os.open("/media/ram/number", os.O_WRONLY)
client, _ = socket.create_server(("127.0.0.1", 7000)).accept()
while text := client.recv(4):
    os.pwrite(number, text, 0)
    client.send(b"!")'
start_driven reader env -C /media/ram
does 'def count_outdated(read, before=lambda: None):
    outdated = 0
    for i in range(1, 301):
        before()
        home.send(b"%04d" % i)
        home.recv(1)
        outdated += read() != b"%04d" % i
    return outdated
def read_anew():
    with open("number", "rb") as f:
        return f.read()
def map_anew():
    with open("number", "rb") as f, mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as m:
        return m[:]'
eventually 10 "the server listens" on node1 grep -q ':1B58 ' /proc/net/tcp
does 'home = socket.create_connection(("127.0.0.1", 7000))'
move_to node2

step "through a descriptor that stays open"
does 'fd = os.open("number", os.O_RDWR)'
gives 'count_outdated(lambda: os.pread(fd, 4, 0))' 0

step "after a write of its own"
gives 'count_outdated(lambda: os.pread(fd, 4, 0), lambda: os.pwrite(fd, b"mine", 0))' 0

step "after each open"
gives 'count_outdated(read_anew), count_outdated(map_anew)' '(0, 0)'
