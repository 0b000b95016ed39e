#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Edits a file in batch mode, with a swap file.
# needs: vim
head -n 500 "$DATA/text" >text
{ pace | sed -u 's/.*/&;+99s,e,<&>,e | write/'; echo quit; } | vim -es -u NONE -i NONE --cmd 'set updatecount=1' text
cksum text
