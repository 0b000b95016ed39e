#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Walks a tree, and runs a command for each file.
find "$DATA/tree" -type f -printf '%p %s %m %u\n' -exec cat {} \; | pace --take 8192 | cksum
