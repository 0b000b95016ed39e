#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A disk fails just after a replica has moved there. The replica is rebuilt on the disk that it came
# from, although that still has its old copy.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
trap lab_cleanup EXIT

has_volumes() { [[ $(says node3 'len(s["data_volumes"]) > 1') == True ]]; }

lab up 3 --disk 400m --spread
eventually 60 "there are data volumes" has_volumes
stop_cfsd node1
on node1 env CFS_FAULT=disk_move_committed:kill sh -c 'cfsd 2>>/tmp/cfsd.log'
eventually 60 "the cluster is healthy" is_healthy
add_disk node1 a 1G
eventually 60 "cfsd dies" has_no_cfsd node1
break_disk node1 a
lab start node1
on node1 cfs disk remove /run/a --no-wait
eventually 20 "the removal ends" has_state node1 /run/a ""
eventually 60 "the cluster is healthy" is_healthy
