#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A calculator as a coprocess.
# needs: bc
coproc bc -l
while read -r i; do
	echo "scale = 60; e($i / 7) * a(1)" >&"${COPROC[1]}"
	read -r result <&"${COPROC[0]}"
	echo "$result"
done < <(pace)
