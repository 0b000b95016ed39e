#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Merges temporary files in /tmp.
pace "$DATA/text" | sort -S 256K -T /tmp -k 2 -o sorted
cksum sorted
