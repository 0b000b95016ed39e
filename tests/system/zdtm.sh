#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# CRIU's own tests, each moved over two hops:  tests/system/zdtm.sh DIRECTORY [sockets | {static|transition}/TEST...]
#
# DIRECTORY: test/zdtm of CRIU's source, built (make -C lib; make -k -C static; make -k -C transition).
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program make
[[ -x ${1:-}/static/env00 && -x $1/transition/fork ]] || skip "needs CRIU's tests, built: tests/system/zdtm.sh DIRECTORY"
dir=$(realpath "$1")
shift
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "${CFS_BUILDDIR:-$CFS_SRCDIR/build}/config.h")
trap lab_cleanup EXIT
export ON_LIMIT=7200
lab up 3
on node1 python3 "$CFS_SRCDIR/tests/lib/zdtm.py" "$criu" "$dir" "$@"
