#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# tail -F moves, and follows a log that is written at home.
: >app.log
tail -n +1 -F app.log >followed &
echo $! >"$TWIN_GATE/pid"
pace | cat >>app.log
until cmp -s app.log followed; do sleep 0.2; done
kill $!
cat followed
