#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Converts a stream of raw pixels, with its pixel cache on disk.
# needs: convert
head -c 480000 "$DATA/text" >pixels
pace pixels | convert -limit memory 1MiB -size 400x400 -depth 8 rgb:- -blur 0x2 -resize 50% small.ppm
cksum small.ppm
