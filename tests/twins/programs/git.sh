#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Commits, branches and packs.
# needs: git
export GIT_{AUTHOR,COMMITTER}_{NAME=Ann,EMAIL=ann@example.org,DATE=2020-01-01T00:00:00Z}
git init -q -b main
pace | while read -r i; do
	echo "$i" >>"file$((i % 5))"
	git add file*
	git commit -qm "step $i"
	((i % 13)) || git gc -q
done
git fsck
git log --oneline
