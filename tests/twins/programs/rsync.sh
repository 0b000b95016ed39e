#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Copies a tree to /cluster. The wide log makes it wait for its reader.
# needs: rsync
rsync -a --out-format="%n %l $(printf '%900s' .)" "$DATA/tree" "$SHARED" | pace --take 2048 | tr -s ' ' | sort
