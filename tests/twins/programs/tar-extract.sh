#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Unpacks an archive, and sets the times of its directories last.
tar -cf .tree.tar -C "$DATA" tree
pace .tree.tar | tar -xvf -
find tree -printf '%p %T@\n' | sort
