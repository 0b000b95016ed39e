#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A mount reaches the cfsd of its own node through a Unix socket, also after that cfsd was killed.
# Without the socket, as with a cfsd of 19acdda, it uses TCP.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program ss
trap lab_cleanup EXIT

uses_socket() { on node1 ss -Hx state connected | grep -q /run/cfs/files-; }
uses_tcp() { on node1 ss -Htnp state established dport = :7481 | grep -q mount.fuse.cfs; }
copies_data() { on node1 sh -c "cp /tmp/data /cluster/$1 && sync /cluster/$1 && dd if=/cluster/$1 iflag=direct bs=1M status=none | cmp - /tmp/data"; }

lab up 1
on node1 sh -c 'head -c 20M /dev/urandom >/tmp/data'

step "the mount uses the socket"
copies_data first || fail "the data differs"
uses_socket || fail "nothing is connected to the socket"
! uses_tcp || fail "the mount is connected to the file port"
must_be "the socket's mode and owner" "$(on node1 sh -c 'stat -c "%a %u" /run/cfs/files-*.sock')" "600 0"

step "a new cfsd replaces the socket of a killed one"
lab kill node1 cfsd
lab start node1
copies_data second || fail "the data differs after the restart"
uses_socket || fail "nothing is connected to the new socket"

step "without the socket the mount uses TCP"
on node1 sh -c 'rm /run/cfs/files-*.sock && umount -R /cluster && mount -t fuse.cfs cfs /cluster'
copies_data third || fail "the data differs over TCP"
uses_tcp || fail "the mount is not connected to the file port"
