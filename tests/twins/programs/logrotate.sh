#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Rotates a log that a writer keeps open.
# needs: logrotate
printf '%s\n' "$HOME/app.log {" 'rotate 9' compress 'compressoptions -n' copytruncate '}' >rotate.conf
pace | while read -r i; do
	echo "event $i"
	((i % 4)) || logrotate -f -s .state rotate.conf
done >>app.log
zcat app.log.*.gz
