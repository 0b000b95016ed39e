#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Sorts and indexes alignments, with threads.
# needs: samtools
awk -F, -v OFS='\t' 'BEGIN { print "@SQ", "SN:chr1", "LN:100000" }
	{ print "read" $1, 0, "chr1", $3 * 90 + 1, 60, "12M", "*", 0, 0, "ACGTACGTACGT", "*" }' "$DATA/table.csv" >reads.sam
pace reads.sam | samtools sort -@2 -m 1M -o sorted.bam - 2>.log
samtools index sorted.bam
samtools coverage sorted.bam
