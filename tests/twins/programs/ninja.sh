#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A workflow of dependent commands.
# needs: ninja
{
	# shellcheck disable=SC2016
	printf '%s\n' 'builddir = .ninja' 'rule sum' '  command = read step <&9 && cksum $in >$out'
	for i in {1..40}; do echo "build sum$i: sum sum$((i / 2))"; done
} >build.ninja
echo start >sum0
ninja -j3 9< <(pace) | wc -l
