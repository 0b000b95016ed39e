#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Imports a history into one open pack.
# needs: git
git init -q -b main
awk 'NR <= 400 { printf "commit refs/heads/main\ncommitter Ann <ann@example.org> %d +0000\ndata 0\nM 644 inline f%d\ndata %d\n%s\n",
	NR, NR % 30, length, $0 }' "$DATA/text" >.history
pace .history | git fast-import --quiet
git fsck
git rev-parse main
