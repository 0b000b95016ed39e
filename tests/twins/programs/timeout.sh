#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A command under timeout, nice and ulimit.
ulimit -n 100
# shellcheck disable=SC2016
pace | timeout 1h nice -n 5 sh -c 'while read -r i; do echo "$i $(nice) $(ulimit -n) $(umask) $(id -un) $(pwd -P)"; done; exit 3' ||
	echo "status $?"
