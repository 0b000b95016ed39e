#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user starts 30 everyday programs at a terminal, in a home directory on the local disk.
# Each moves to another node and back, and is used before, between and after the moves.
#
#   everyday.sh [NAME...]      default: all; tests/lib/everyday_programs.py has the names
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
requires_lab
requires_program python3
driver=("DEADLINE_S=${CFS_EVERYDAY_DEADLINE:-180}" python3 -B "$CFS_SRCDIR/tests/lib/everyday.py")
missing=$("${with_servers[@]}" "${driver[@]}" --missing "$@")
[[ -z $missing ]] || skip "needs $missing (./install-deps --programs)"
trap lab_cleanup EXIT

lab up 3
add_ordinary_user node1 node2 node3
on node1 install -d -o cfs-user /cluster/shared
# A booting machine makes this directory.
for node in node1 node2; do on "$node" install -d -m 777 -g utmp /run/screen; done
if sshd=$(path_of sshd); then
	on node3 "${as_ordinary_user[@]}" ssh-keygen -q -t ed25519 -N '' -f /cluster/shared/user
	start_sshd node3 "$sshd" /cluster/shared/user.pub
fi
ON_LIMIT=3000 on node1 "${as_ordinary_user[@]}" "${driver[@]}" "$@" </dev/null
