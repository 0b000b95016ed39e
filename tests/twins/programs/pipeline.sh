#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Word frequencies, with a process substitution.
pace "$DATA/text" | tr ' ' '\n' | grep -v '^e' | tee >(sha256sum >sum) | sort | uniq -c | sort -rn | sed -n 1,50p
until [[ -s sum ]]; do sleep 0.1; done
