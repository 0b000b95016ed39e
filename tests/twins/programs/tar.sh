#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Archives a tree.
tar -cf - -C "$DATA" tree | pace --take 10240 >tree.tar
tar -tf tree.tar
