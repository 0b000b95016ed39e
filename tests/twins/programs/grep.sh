#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Searches a tree.
grep -rn 'e.*a' "$DATA/tree" | pace --take 16384 | cksum
