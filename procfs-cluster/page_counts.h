/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A process's stat and statm count memory in pages, and a reader multiplies by its own page size.
 * So these counts travel in units of PAGE_COUNTS_UNIT, and both ends convert. Pure.
 */
#ifndef CFS_PROCFS_PAGE_COUNTS_H
#define CFS_PROCFS_PAGE_COUNTS_H

#include "wire/text.h"

#define PAGE_COUNTS_UNIT 4096

enum page_counts_file { PAGE_COUNTS_STAT, PAGE_COUNTS_STATM };

/* Converts TEXT in place from pages of FROM bytes to pages of TO, rounding up. 0 or -errno. */
int page_counts_convert(struct wire_writer *text, enum page_counts_file file, int from, int to);

#endif
