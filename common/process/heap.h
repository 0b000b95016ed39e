/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Memory that a daemon frees stays its own while it is busy, and goes back to the system when it is idle. By itself malloc gives
 * large buffers back at once, and to fault one in again costs more than to encrypt it.
 */
#ifndef CFS_COMMON_HEAP_H
#define CFS_COMMON_HEAP_H

#include <stdint.h>
#include <uv.h>

struct heap {
	uv_timer_t timer;
	uint64_t cpu_us; /* that the process had used at the last look */
	long faults;	 /* that it had had when memory was given back last */
	uint64_t nr_rare_looks; /* since then */
};

/* For the whole process. */
void heap_keep(struct heap *h, uv_loop_t *loop);
/* Makes all threads share one heap. Only heap_trim_own() gives back the end of a thread's own heap. */
void heap_share(void);
/* Any thread has freed megabytes that it has held for long, so that no new page faults tell of them. */
void heap_note_freed(void);
/* Gives back the free end of the calling thread's heap, which can have 64 MiB. */
void heap_trim_own(void);
/* H stays until the loop has run. */
void heap_release(struct heap *h);

#endif
