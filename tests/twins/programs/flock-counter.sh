#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two workers count under a lock on /cluster.
# needs: flock
cd "$SHARED" || exit
echo 0 >count
# shellcheck disable=SC2016
pace | xargs -P2 -n1 flock lock sh -c 'n=$(cat count); sleep 0.02; echo $((n + $0)) >count'
cat count
