#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The page in Cockpit passes Biome's linter and formatter. With --write, Biome corrects it.
# shellcheck source=tests/lint/new-files.sh
. "$(dirname "$0")/new-files.sh"

need_tool npm	# without it, install-deps leaves Biome out
need_tool /var/lib/cfs-deps/biome/node_modules/.bin/biome
cd cockpit && "$TOOL" check --error-on-warnings --colors=off "$@"
