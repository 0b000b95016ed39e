/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Recognizes sequential faults in a few interleaved streams. A new struct is all zero. */
#ifndef CFS_SHM_CORE_PREFETCH_H
#define CFS_SHM_CORE_PREFETCH_H

#include <stdint.h>

enum { PREFETCH_STREAMS = 8, PREFETCH_MAX = 64 };

struct prefetch {
	struct prefetch_stream {
		uint32_t last, window;
		uint32_t length; /* in pages; 0: unused */
	} streams[PREFETCH_STREAMS];
	unsigned nr_started;
};

/* Notes a fault, and returns how many of the pages after PAGE to fetch as well. */
uint32_t prefetch_window(struct prefetch *p, uint32_t page);

#endif
