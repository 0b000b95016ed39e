#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Draws one plot in each step.
# needs: gnuplot
pace | sed -u "s/.*/set output '&.svg'; plot sin(& * x)/" | gnuplot -e 'set terminal svg' -
cksum ./*.svg
