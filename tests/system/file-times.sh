#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Birth times, and access times with and without the option relatime.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

sh_on() { on "$1" sh -ec "cd /cluster; $2"; } # NODE COMMANDS

lab up 3
eventually 30 "all are in sync" copies_in_sync node1 3

if printf '6.6\n%s\n' "$(uname -r)" | sort -VC; then
	step "the birth time is that of the creation, on every node"
	born=$(sh_on node2 ': >born; stat -c %z born')
	sh_on node2 'echo text >born; touch -d 2001-02-03 born; mv born moved; mknod device c 259 300'
	must_be "the birth time" "$(sh_on node3 'stat -c %w moved')" "$born"
	must_be "the rest of statx" "$(sh_on node3 'stat -c "%W %i %s %b %a %h %x %y %z %t:%T" moved device proc | cut -d " " -f 2-')" \
		"$(sh_on node2 'stat -c "%i %s %b %a %h %x %y %z %t:%T" moved device proc')"
fi
