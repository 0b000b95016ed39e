#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Keeps counts in a DBM file, and forks.
# needs: perl
pace | perl -MSDBM_File -MFcntl -e '
	tie my %count, "SDBM_File", "counts", O_RDWR | O_CREAT, 0644 or die $!;
	open my $text, "<", "$ENV{DATA}/text" or die $!;
	while (my $step = <STDIN>) {
		$count{substr <$text>, 0, 2}++ for 1 .. 20;
		print `echo $step` if $step % 5 == 0;
	}
	print "$_ $count{$_}\n" for sort keys %count;
	unlink <counts.*>'
