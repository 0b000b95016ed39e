#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A script moves while it waits for another job by its pid.
pace | cat >first &
first=$!
sh -c "while kill -0 $first 2>/dev/null; do sleep 0.3; done; wc -l first" &
echo $! >"$TWIN_GATE/pid"
wait
