/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/affinity.h"

#include <ctype.h>
#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "common/cleanup.h"

void cpus_add(struct cpus *set, unsigned cpu)
{
	set->bits[cpu / 8] |= (uint8_t)(1u << cpu % 8);
}

bool cpus_has(const struct cpus *set, unsigned cpu)
{
	return set->bits[cpu / 8] >> cpu % 8 & 1;
}

bool cpus_equal(const struct cpus *a, const struct cpus *b)
{
	return !memcmp(a->bits, b->bits, sizeof(a->bits));
}

bool cpus_contain(const struct cpus *set, const struct cpus *part)
{
	for (size_t i = 0; i < sizeof(set->bits); i++)
		if (part->bits[i] & ~set->bits[i])
			return false;
	return true;
}

/* The first processor of SET from FROM on; CPUS_MAX: none. */
static unsigned next_cpu(const struct cpus *set, unsigned from)
{
	while (from < CPUS_MAX && !cpus_has(set, from))
		from += from % 8 || set->bits[from / 8] ? 1 : 8;
	return from;
}

#define FOR_EACH_CPU(cpu, set) \
	for (unsigned cpu = next_cpu(set, 0); (cpu) < CPUS_MAX; (cpu) = next_cpu(set, (cpu) + 1))

static unsigned count(const struct cpus *set)
{
	unsigned n = 0;

	FOR_EACH_CPU(cpu, set)
	n++;
	return n;
}

int cpus_of_thread(pid_t tid, struct cpus *ret_set)
{
	cpu_set_t mask[CPUS_MAX / CPU_SETSIZE];

	if (sched_getaffinity(tid, sizeof(mask), mask))
		return -errno;
	memcpy(ret_set->bits, mask, sizeof(ret_set->bits));
	return 0;
}

int cpus_bind_thread(pid_t tid, const struct cpus *set)
{
	cpu_set_t mask[CPUS_MAX / CPU_SETSIZE];

	memcpy(mask, set->bits, sizeof(mask));
	return sched_setaffinity(tid, sizeof(mask), mask) ? -errno : 0;
}

int affinities_add(struct affinities *a, const struct affinity *thread)
{
	return ARRAY_ADD(a->v, a->nr, *thread);
}

const struct affinity *affinities_find(const struct affinities *a, pid_t tid)
{
	for (size_t i = 0; i < a->nr; i++)
		if (a->v[i].tid == tid)
			return &a->v[i];
	return NULL;
}

/* ---- onto another node ---- */

/* The processor of AVAILABLE with the fewest USES that is not TAKEN; CPUS_MAX: none. */
static unsigned least_used(const struct cpus *available, const uint16_t *uses,
			   const struct cpus *taken)
{
	unsigned best = CPUS_MAX;

	FOR_EACH_CPU(cpu, available)
	if (!cpus_has(taken, cpu) && (best == CPUS_MAX || uses[cpu] < uses[best]))
		best = cpu;
	return best;
}

void affinities_fit(struct affinities *a, const struct cpus *available)
{
	uint16_t image[CPUS_MAX] = { 0 }, uses[CPUS_MAX] = { 0 };
	const struct cpus none = { 0 };
	unsigned nr_available = count(available);
	struct cpus all = { 0 };

	if (!nr_available)
		return;
	for (size_t i = 0; i < a->nr; i++)
		FOR_EACH_CPU(cpu, &a->v[i].wanted)
	cpus_add(&all, cpu);
	FOR_EACH_CPU(cpu, &all)
	uses[cpu] = cpus_has(available, cpu);
	FOR_EACH_CPU(cpu, &all)
	{
		bool exists = cpus_has(available, cpu);

		image[cpu] = (uint16_t)(exists ? cpu : least_used(available, uses, &none));
		uses[image[cpu]] += !exists;
	}
	for (struct affinity *t = a->v; t < a->v + a->nr; t++) {
		unsigned nr_wanted = count(&t->wanted);

		t->given = none;
		FOR_EACH_CPU(cpu, &t->wanted)
		cpus_add(&t->given, image[cpu]);
		for (unsigned n = count(&t->given); n < nr_wanted && n < nr_available; n++)
			cpus_add(&t->given, least_used(available, uses, &t->given));
	}
}

/* ---- as text ---- */

static void write_set(const struct cpus *set, FILE *out)
{
	size_t len = sizeof(set->bits);

	while (len > 1 && !set->bits[len - 1])
		len--;
	fputc(' ', out);
	for (size_t i = 0; i < len; i++)
		fprintf(out, "%02x", set->bits[i]);
}

void affinities_write(const struct affinities *a, FILE *out)
{
	for (size_t i = 0; i < a->nr; i++) {
		fprintf(out, "%d", a->v[i].tid);
		write_set(&a->v[i].wanted, out);
		write_set(&a->v[i].given, out);
		fputc('\n', out);
	}
}

/* Returns the end of the set, or NULL. */
static const char *parse_set(const char *p, struct cpus *set)
{
	size_t len = 0;

	if (!p || *p++ != ' ')
		return NULL;
	for (; len < sizeof(set->bits) && isxdigit((unsigned char)p[0]) &&
	       isxdigit((unsigned char)p[1]);
	     p += 2)
		set->bits[len++] = (uint8_t)strtoul((char[]){ p[0], p[1], 0 }, NULL, 16);
	return len ? p : NULL;
}

int affinities_read(FILE *in, struct affinities *a)
{
	_cleanup_free_ char *line = NULL;
	size_t size = 0;
	int r = 0;

	while (!r && getline(&line, &size, in) > 0) {
		char *sets;
		struct affinity t = { .tid = (pid_t)strtol(line, &sets, 10) };
		const char *end = parse_set(parse_set(sets, &t.wanted), &t.given);

		r = end && *end == '\n' ? affinities_add(a, &t) : -EBADMSG;
	}
	return r;
}
