#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The ten quickest programs of twins.sh, for ./check.
exec "$(dirname "$0")/twins.sh" --quick "$@"
