#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A tmux server moves, and is typed into from home.
# needs: tmux
unset TMUX
tmux -D -L twin >/dev/null &
echo $! >"$TWIN_GATE/pid"
until tmux -N -L twin new-session -d 'cat >typed' 2>/dev/null; do sleep 0.1; done
pace | while read -r i; do tmux -L twin send-keys "line $i" Enter; done
until grep -q 40 typed; do sleep 0.2; done
tmux -L twin kill-server
cat typed
