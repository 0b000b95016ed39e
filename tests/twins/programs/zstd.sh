#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Compresses with two threads, into /cluster.
# needs: zstd
pace "$DATA/text" | zstd -q -T2 -o "$SHARED/text.zst"
zstd -dc "$SHARED/text.zst" | cksum
