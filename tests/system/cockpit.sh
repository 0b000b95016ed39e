#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The page in Debian's Cockpit and headless Chromium. tests/cockpit/scenes.py has the scenes.
# With CFS_SCREENSHOTS=DIR it leaves pictures of them there.
# shellcheck source=tests/cockpit/functions.sh
. "$(dirname "$0")/../cockpit/functions.sh"

start_lab_with_cockpit
browse scenes.py
