#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# An agent moves, and its clients stay.
# needs: ssh-agent ssh-keygen
export SSH_AUTH_SOCK=$HOME/.agent
ssh-keygen -q -t ed25519 -N '' -f .key
ssh-agent -D -a "$SSH_AUTH_SOCK" >/dev/null &
echo $! >"$TWIN_GATE/pid"
until ssh-add -q .key 2>/dev/null; do sleep 0.1; done
pace | while read -r i; do
	ssh-add -T .key.pub
	echo "signed $i"
done
kill $!
wait	# OpenSSH 10 prints a last line.
