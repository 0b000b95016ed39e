#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Signs files. The agent is a daemon outside the tree.
# needs: gpg gpg-agent
gpg -q --batch --passphrase '' --quick-generate-key ann@example.org ed25519 2>/dev/null
trap 'gpgconf --kill gpg-agent' EXIT
pace | while read -r i; do
	echo "message $i" | gpg -q --batch --sign >.signed
	gpg -q --batch --decrypt .signed 2>/dev/null
done
