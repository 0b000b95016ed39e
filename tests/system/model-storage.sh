#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The model test, with classes, packing and coding among the commands that they meet.
exec "$(dirname "$0")/model.sh" --seed 1 --steps 16 --nodes 4 \
	--only storage,files,snapshot-create,snapshot-rollback,node-drain,node-replace,scrub,drill-now
