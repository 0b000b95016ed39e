#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Compresses a stream into a file.
pace "$DATA/text" | gzip -n >text.gz
gzip -l text.gz
