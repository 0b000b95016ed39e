#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Compresses files, three at a time.
# shellcheck disable=SC2016
pace | xargs -P3 -n1 sh -c 'head -n "${0}00" "$DATA/text" | gzip -1n >"$0.gz"'
cksum ./*.gz
