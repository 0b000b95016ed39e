#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A screen session moves, and is typed into from home.
# needs: screen
export SCREENDIR=$HOME/.screen
screen -DmS twin sh -c 'exec head -n 40 >typed' &
echo $! >"$TWIN_GATE/pid"
until [[ -e typed ]]; do sleep 0.1; done
pace | while read -r i; do screen -S twin -X stuff "line $i\n"; done
wait $!
sort -V -o typed typed
cat typed
