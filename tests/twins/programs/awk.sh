#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Splits a table into one file for each key.
pace "$DATA/table.csv" | awk -F, '{ print >($2 ".csv"); sum += $3 } NR % 500 == 0 { print NR, sum }'
