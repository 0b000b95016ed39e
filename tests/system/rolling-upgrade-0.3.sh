#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A cluster of version 0.3.0 is upgraded node by node.
exec "$(dirname "$0")/rolling-upgrade.sh" c80b7d93 9
