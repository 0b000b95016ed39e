/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * /proc shows user and system time in ticks, whereas the process has seen microseconds. A clock
 * must never go back, so each offset grows by the most that the original can have seen, less the
 * least that the copy can see.
 */
#include "migrate/clocks/offsets.h"

#include <sys/param.h>

#define NS_PER_US 1000
#define TICK_US UINT64_C(10000) /* USER_HZ is 100 on x86-64 and arm64 */

struct bounds {
	uint64_t least, most;
};

static struct bounds run_ns(const struct sample *s)
{
	uint64_t ticks = s->ticks[PROC_TIME_USER] + s->ticks[PROC_TIME_SYSTEM];

	if (s->run_ns)
		return (struct bounds){ s->run_ns, s->run_ns };
	return (struct bounds){ ticks * TICK_US * NS_PER_US, (ticks + 2) * TICK_US * NS_PER_US };
}

/* The time WHICH, one of PROC_TIME_*, has grown by at most this much. */
static uint64_t gain_us(const struct sample *original, const struct sample *copy, int which)
{
	bool is_own = which == PROC_TIME_USER || which == PROC_TIME_SYSTEM;
	uint64_t least = original->ticks[which] * TICK_US, most = least + TICK_US;

	if (is_own) {
		/* The kernel scales user and system time so that their sum is the run time. */
		int other = which == PROC_TIME_USER ? PROC_TIME_SYSTEM : PROC_TIME_USER;
		uint64_t rest = run_ns(original).most / NS_PER_US -
				original->ticks[other] * TICK_US;

		if (rest >= least)
			most = MIN(most, rest);
	} else if (!least && !(original->flags & SAMPLE_HAS_REAPED)) {
		most = 0;
	}
	return most - copy->ticks[which] * TICK_US;
}

static struct hook_row advance_row(struct hook_row row, const struct sample *original,
				   const struct sample *copy)
{
	row.id = (uint64_t)copy->id;
	row.run_ns += run_ns(original).most - run_ns(copy).least;
	row.user_us += gain_us(original, copy, PROC_TIME_USER);
	row.system_us += gain_us(original, copy, PROC_TIME_SYSTEM);
	return row;
}

/* Threads mostly keep their order, so the search starts at the index HINT. */
static struct hook_row find_row(const struct hook_table *table, pid_t tid, size_t hint)
{
	for (size_t i = 0; i < table->nr_threads; i++) {
		const struct hook_row *row = &table->threads[(hint + i) % table->nr_threads];

		if (row->id == (uint64_t)tid)
			return *row;
	}
	return (struct hook_row){ 0 };
}

static void advance_threads(const struct clock_move *move, const struct hook_table *old,
			    struct hook_table *table)
{
	table->may_gettid = true;
	table->nr_threads = 0;
	for (size_t i = 0; i < move->nr_threads; i++) {
		const struct sample *copy = &move->copy[1 + i];
		const struct sample *original = samples_find(move->source, copy);

		/* A filter may kill the process for a call that its program never makes. */
		if (original && original->flags & SAMPLE_SECCOMP)
			table->may_gettid = false;
		if (original && table->nr_threads < HOOK_THREADS_MAX)
			table->threads[table->nr_threads++] =
				advance_row(find_row(old, copy->id, i), original, copy);
	}
	/* A thread's clock must be the same under both of its ids. */
	if (!table->may_gettid)
		table->nr_threads = 0;
}

void offsets_advance(const struct clock_move *move, const struct hook_table *old,
		     struct hook_table *ret_table)
{
	const struct sample *copy = move->copy, *original = samples_find(move->source, copy);

	memcpy(ret_table, old, HOOK_THREADS);
	ret_table->generation++;
	for (int i = 0; i < PROC_TIMES; i++)
		ret_table->ticks[i] += original->ticks[i] - copy->ticks[i];
	ret_table->process = advance_row(old->process, original, copy);
	ret_table->children.user_us += gain_us(original, copy, PROC_TIME_CHILD_USER);
	ret_table->children.system_us += gain_us(original, copy, PROC_TIME_CHILD_SYSTEM);
	advance_threads(move, old, ret_table);
	/* The kernel compares an absolute deadline with its own clock. */
	if (original->flags & SAMPLE_CPU_TIMER) {
		ret_table->process.run_ns = 0;
		for (size_t i = 0; i < ret_table->nr_threads; i++)
			ret_table->threads[i].run_ns = 0;
	}
}
