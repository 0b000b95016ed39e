#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Jobs and containers, declared and changed from the page in Cockpit.
# tests/cockpit/job_scenes.py has the scenes. With CFS_SCREENSHOTS=DIR it leaves pictures there.
# shellcheck source=tests/cockpit/functions.sh
. "$(dirname "$0")/../cockpit/functions.sh"
# shellcheck source=tests/lib/containers.sh
. "$CFS_SRCDIR/tests/lib/containers.sh"

start_lab_with_cockpit
if has_podman; then
	prepare_for_podman node1 node2 node3
	web_image 1 | on node1 tee /cluster/web.tar >/dev/null
else
	skip_scene "a container" "needs podman, crun and busybox-static"
fi

step "cfs job set --file changes only the job that it names"
must_fail "cannot be renamed" on node1 sh -c 'cfs job show web --file | cfs job set bob/clock --file'
must_fail "replaces the whole definition" on node1 cfs job set bob/clock --file --count 2
must_be "the answer to an unchanged file" \
	"$(on node1 sh -c 'cfs job show bob/clock --file | cfs job set bob/clock --file')" \
	"clock has these settings already"

browse job_scenes.py "$@"
