#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Each folder's README.md names the files that exist; tests/lib/readmes.py has the rules.
# --update corrects the tables that list the files of each folder.
# shellcheck source=tests/lint/new-files.sh
. "$(dirname "$0")/new-files.sh"

need_tool python3
# A build in the source tree puts its programs between the sources.
[[ ! -e config.status ]] || { echo "skipped: needs a source tree that is not configured itself"; exit 77; }
# The README of the fixtures describes the layout of data, not the files beside it.
source_files | grep -vx tests/fixtures/README.md | "$TOOL" tests/lib/readmes.py "$@"
