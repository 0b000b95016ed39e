#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The page in Cockpit passes TypeScript's strict checks, and turns no string into HTML.
# shellcheck source=tests/lint/new-files.sh
. "$(dirname "$0")/new-files.sh"

! grep -rnE --include='*.ts' '(inner|outer|Adjacent|set)HTML|DOMParser|document\.write' cockpit ||
	{ echo "names must stay text: use h() of cockpit/ui/dom.ts"; exit 1; }
need_tool /usr/bin/tsc tsc
"$TOOL" --project cockpit
