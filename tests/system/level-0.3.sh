#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The cluster level, against the programs of version 0.3.0.
exec "$(dirname "$0")/level.sh" c80b7d93
