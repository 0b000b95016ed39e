#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# While a job is moved, saved or waiting, a second program works on its files. See tests/twins/README.md.
#
#   twins-second-actor.sh [PATTERN...]      such as 'database.*.move'; default: all
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/twins.sh"
requires_lab
requires_program python3
exec </dev/null
trap lab_cleanup EXIT

step "CFS_SEED=$seed"
lab up 3
on node1 cfs balance off
add_ordinary_user node1 node2 node3
on node1 install -d -o cfs-user /cluster/twins
ON_LIMIT=1500 on node1 "${as_ordinary_user[@]}" python3 -B "$CFS_SRCDIR/tests/twins/second_actor.py" "$seed" "$@"
