#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Cuts a stream into compressed pieces.
# shellcheck disable=SC2016
pace "$DATA/text" | split -l 500 --filter='gzip -n >$FILE.gz' - part.
cksum part.*
