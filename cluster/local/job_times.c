/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/job_times.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "common/array.h"
#include "common/cleanup.h"

#define ROW_FORMAT "[ibIIIIII]"

uint64_t job_time_total(const struct job_time *time, int which, uint64_t ticks)
{
	uint64_t total;

	return __builtin_add_overflow(ticks, time->offset_ticks[which], &total) ? 0 : total;
}

int job_times_append(struct job_times *times, const struct job_times *more)
{
	if (!more->nr)
		return 0;
	if (ARRAY_RESERVE(times->v, times->nr + more->nr))
		return -ENOMEM;
	memcpy(times->v + times->nr, more->v, more->nr * sizeof(*more->v));
	times->nr += more->nr;
	return 0;
}

/* A struct job_time begins with its task. */
static int compare_tasks(const void *left, const void *right)
{
	const struct job_task *a = left, *b = right;

	if (a->id != b->id)
		return a->id < b->id ? -1 : 1;
	if (a->start_ticks != b->start_ticks)
		return a->start_ticks < b->start_ticks ? -1 : 1;
	return a->is_thread - b->is_thread;
}

void job_times_sort(struct job_times *times)
{
	if (times->nr)
		qsort(times->v, times->nr, sizeof(*times->v), compare_tasks);
}

const struct job_time *job_times_find(const struct job_times *sorted, struct job_task task)
{
	if (!sorted->nr)
		return NULL;
	return bsearch(&task, sorted->v, sorted->nr, sizeof(*sorted->v), compare_tasks);
}

json_t *job_times_encode(const struct job_times *times)
{
	json_t *array = json_array();

	for (size_t i = 0; i < times->nr; i++) {
		const struct job_time *t = &times->v[i];
		const int64_t *offset = t->offset_ticks;
		json_t *row = json_pack(ROW_FORMAT, t->task.id, t->task.is_thread,
					(json_int_t)t->task.start_ticks, (json_int_t)t->birth_ticks,
					(json_int_t)offset[0], (json_int_t)offset[1],
					(json_int_t)offset[2], (json_int_t)offset[3]);

		if (json_array_append_new(array, row)) {
			json_decref(array);
			return NULL;
		}
	}
	return array;
}

int job_times_decode(const json_t *array, struct job_times *ret_times)
{
	size_t nr = json_array_size(array);
	_cleanup_free_ struct job_time *v = calloc(nr + 1, sizeof(*v));

	if (!v)
		return -ENOMEM;
	for (size_t i = 0; i < nr; i++) {
		json_int_t start, birth, offset[PROC_TIMES];
		int id, is_thread;

		if (json_unpack(json_array_get(array, i), ROW_FORMAT, &id, &is_thread, &start,
				&birth, &offset[0], &offset[1], &offset[2], &offset[3]))
			return -EBADMSG;
		v[i].task = (struct job_task){ (uint64_t)start, id, is_thread };
		v[i].birth_ticks = birth;
		for (int k = 0; k < PROC_TIMES; k++)
			v[i].offset_ticks[k] = offset[k];
	}
	*ret_times = (struct job_times){ TAKE_PTR(v), nr };
	return 0;
}
