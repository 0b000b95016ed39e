#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# GNU parallel keeps the output of its jobs in removed files.
# needs: parallel
pace | parallel --will-cite -j3 -k "head -n {}00 $DATA/text | cksum"
