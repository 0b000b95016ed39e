#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# failover.sh, with large files on data volumes.
CFS_LAB_SPREAD=1 exec "$(dirname "$0")/failover.sh" "$@"
