#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Compresses with two threads.
# needs: xz
pace "$DATA/text" | xz -1 -T2 --block-size=32KiB >text.xz
xz -dc text.xz | cksum
