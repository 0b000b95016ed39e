#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The model test, with a writer that takes what df shows, in the layouts that other steps make.
exec "$(dirname "$0")/model.sh" --seed 4 --steps 3 --nodes 4 --only space,storage-code
