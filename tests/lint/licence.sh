#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Every source file names its licence in its first lines.
cd "${CFS_SRCDIR:-$(dirname "$0")/../..}" || exit 2

missing=$(find common wire cluster fs cfsd fuse procfs-cluster migrate backup cli cockpit man packaging tests configure.ac Makefile.am check try install-deps \
	\( -name '*.[ch1-9]' -o -name '*.def' -o -name '*.am' -o -name '*.ac' -o -name '*.sh' -o -name '*.py' -o -name '*.ts' -o -name '*.css' \) -print0 |
	xargs -0 awk 'FNR <= 4 && /SPDX-License-Identifier: / { has[FILENAME] = 1 } { seen[FILENAME] = 1 }
		END { for (f in seen) if (!(f in has)) print f }' | sort)
[[ -z $missing ]] || { printf 'no SPDX-License-Identifier:\n%s\n' "$missing"; exit 1; }
