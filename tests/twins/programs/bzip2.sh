#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Decompresses a file for a slow reader.
# needs: bzip2
bzip2 -1 <"$DATA/text" >text.bz2
bzip2 -dc text.bz2 | pace --take 8192 | cksum
