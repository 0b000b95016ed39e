#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The programs of twins.sh, drained from a node that then reboots.
exec "$(dirname "$0")/twins.sh" --drain "$@"
