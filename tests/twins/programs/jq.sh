#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Turns a table into JSON.
# needs: jq
pace "$DATA/table.csv" | jq -Rc 'split(",") | {key: .[1], value: (.[2] | tonumber)}' | tee rows.json |
	jq -sc 'group_by(.key)[] | [.[0].key, (map(.value) | add)]'
