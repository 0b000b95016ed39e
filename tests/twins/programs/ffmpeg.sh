#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Encodes a video with two threads.
# needs: ffmpeg
ffmpeg -v error -f lavfi -i testsrc=size=160x120:rate=20:duration=4 -pix_fmt yuv420p .raw.y4m
pace .raw.y4m | ffmpeg -v error -probesize 32 -i - -threads 2 -c:v mpeg4 -bitexact video.mp4
cksum video.mp4
