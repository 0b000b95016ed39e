/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/heap.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/resource.h>

/* Larger than a message with contents, and than all that are under way on one connection. */
enum { MAPPED_FROM = 16 << 20, KEPT_MAX = 64 << 20, LARGE_PIECE = 128 << 10 };
/* Idle is who has used less than a twentieth of the time since the last look. A megabyte is worth giving back. */
enum { LOOK_MS = 400, IDLE_US = LOOK_MS * 1000 / 20, FAULTS_MIN = 256 };
/* While there is nothing to give back. */
enum { RARE_LOOK_MS = 2000 };
/* Buffers are also freed when a connection has been idle, which causes no faults. So these rare looks trim again. */
enum { SOON_LOOK = 2, LATE_LOOK = 20 };

static atomic_bool has_freed;

void heap_note_freed(void)
{
	atomic_store(&has_freed, true);
}

static uint64_t us_of(struct timeval tv)
{
	return (uint64_t)tv.tv_sec * 1000000 + (uint64_t)tv.tv_usec;
}

static void look(uv_timer_t *timer)
{
	struct heap *h = timer->data;
	uint64_t before = h->cpu_us;
	struct rusage ru;

	if (getrusage(RUSAGE_SELF, &ru) < 0)
		return;
	h->cpu_us = us_of(ru.ru_utime) + us_of(ru.ru_stime);
	if (h->cpu_us - before >= IDLE_US)
		return;
	if (!atomic_exchange(&has_freed, false) && ru.ru_minflt - h->faults < FAULTS_MIN) {
		uv_timer_start(timer, look, RARE_LOOK_MS, LOOK_MS);
		if (++h->nr_rare_looks == SOON_LOOK || h->nr_rare_looks == LATE_LOOK)
			malloc_trim(0);
		return;
	}
	h->nr_rare_looks = 0;
	h->faults = ru.ru_minflt;
	malloc_trim(0);
}

void heap_keep(struct heap *h, uv_loop_t *loop)
{
	mallopt(M_MMAP_THRESHOLD, MAPPED_FROM);
	mallopt(M_TRIM_THRESHOLD, KEPT_MAX);
	/* Small pieces are merged as they are freed. By itself malloc does that later, for a million of them in one go. */
	mallopt(M_MXFAST, 0);
	*h = (struct heap){ 0 };
	uv_timer_init(loop, &h->timer);
	h->timer.data = h;
	uv_timer_start(&h->timer, look, LOOK_MS, LOOK_MS);
}

/* malloc_trim() cannot do it. free() does, for a large piece, if the end exceeds the threshold. */
void heap_trim_own(void)
{
	void *volatile piece = malloc(LARGE_PIECE);

	mallopt(M_TRIM_THRESHOLD, LARGE_PIECE);
	free(piece);
	mallopt(M_TRIM_THRESHOLD, KEPT_MAX);
}

void heap_share(void)
{
	mallopt(M_ARENA_MAX, 1);
}

void heap_release(struct heap *h)
{
	uv_close((uv_handle_t *)&h->timer, NULL);
}
