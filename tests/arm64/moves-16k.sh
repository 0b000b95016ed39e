#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# moves.sh with pages of 16 KiB, on a kernel that can copy memory while the process runs.
exec "$(dirname "$0")/moves.sh" 13 arm64-16k
