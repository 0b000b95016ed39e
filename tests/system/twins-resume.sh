#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The programs of twins.sh under cfs run --resume, saved three times and continued on other nodes.
exec "$(dirname "$0")/twins.sh" --resume "$@"
