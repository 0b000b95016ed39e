#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What is to be known of a file operation stands in its row of fs/ops/ops.def. So no code of the product tells operations apart by
# their numbers, but for the two files that expand the table.
cd "${CFS_SRCDIR:-$(dirname "$0")/../..}" || exit 2

names=$(sed -nE 's/^OP\((\w+),.*/\1/p' fs/ops/ops.def | paste -sd'|')
number="MSG_(($names)\\b|##)"
if grep -rnE --include='*.[ch]' "(\\bcase|[=!<>]=|[<>[]) *$number|$number *([=!]=|[<>])" \
	cluster fs cfsd fuse procfs-cluster migrate backup cli | grep -vE '^fs/ops/op(_row)?\.c:.*MSG_##'; then
	echo "ask op_needs() or op_outcome() instead; what they do not say yet becomes a field in fs/ops/op_row.h"
	exit 1
fi
