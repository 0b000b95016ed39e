#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A backup that stays on one filesystem, and knows hard links.
cp -a "$DATA/tree" .tree
cp -al .tree/dir00 .tree/links
tar --one-file-system --sort=name -cf - .tree | pace --take 10240 | tar -tvf - | awk '{ $4 = $5 = ""; print }'
