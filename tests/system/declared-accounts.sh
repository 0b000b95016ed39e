#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A declared job does not outlast its user's account.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

as_ann() { on node1 setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w "$@"; }
set_account() { on node1 sh -c 'sed -i /:1234:/d /etc/passwd; [ -z "$0" ] || echo "$0:x:1234:1234::/cluster/w:/bin/sh" >>/etc/passwd' "$1"; }
runs() { on node1 pgrep -u 1234 -x sleep >/dev/null; }
is_refused_again() { (($(as_ann cfs job logs own | grep -c "it did not start: this node lacks the account") > $1)); }
has_ended() { ! runs; }

lab up 1
on node1 install -d -m 777 /cluster/w
set_account ann
as_ann cfs job add own --wait --restart always -- sleep 1000

step "the job stops when the account is deleted, and does not start again"
set_account ""
eventually 60 "the job has stopped" has_ended
eventually 30 "its start is refused" is_refused_again 0

step "nor does it run for a new user with that number"
set_account bob
refusals=$(as_ann cfs job logs own | grep -c "it did not start")
eventually 60 "its start is refused" is_refused_again "$refusals"
has_ended || fail "the job runs"

step "it runs again when the account is back"
set_account ann
eventually 60 "the job runs" runs
