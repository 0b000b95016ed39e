#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Archives a tree.
# needs: zip
(cd "$DATA" && zip -qrX - tree) | pace --take 4096 >tree.zip
cksum tree.zip
