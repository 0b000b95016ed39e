#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A shell script with a named pipe, a background worker, a trap and a temporary directory.
dir=$(mktemp -d)
trap 'rm -r "$dir"; echo cleaned up' EXIT
mkfifo "$dir/queue"
while read -r i; do echo $((i * i)) >>squares; done <"$dir/queue" &
pace | cat >"$dir/queue"
wait $!
echo finished >>/dev/stderr
