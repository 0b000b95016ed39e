/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A process that changes a share of its memory each second, and measures its own pauses.
 *
 *   dirtier MIB PERCENT FILE
 *
 * It ticks every millisecond. At the start and after each SIGUSR1 it appends the longest gap
 * between two ticks to FILE, in microseconds, and begins anew. After SIGTERM it checks its memory,
 * appends "intact" or "damaged", and exits.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { PAGE_WORDS = 512, PAGES_PER_MIB = 256, TICK_US = 1000, STRIDE = 7919 };
/* After a pause the process does not make up for the writes that it has missed. */
enum { CATCH_UP_US = 10000 };

static volatile sig_atomic_t wants_report, wants_end;

static void on_signal(int signo)
{
	if (signo == SIGUSR1)
		wants_report = 1;
	else
		wants_end = 1;
}

/* A restored process gets the monotonic clock with an offset, which would hide the pause. */
static uint64_t now_us(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

/* Incompressible. The first word of a page counts the writes to that page. */
static uint64_t content(uint64_t index)
{
	uint64_t x = (index + 1) * UINT64_C(0x9e3779b97f4a7c15);

	x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
	return index % PAGE_WORDS ? x ^ x >> 27 : 0;
}

static bool is_intact(const uint64_t *words, size_t nr_pages, uint64_t nr_writes)
{
	for (size_t i = 0; i < nr_pages * PAGE_WORDS; i++)
		if (i % PAGE_WORDS == 0)
			nr_writes -= words[i];
		else if (words[i] != content(i))
			return false;
	return nr_writes == 0;
}

static void append(const char *path, const char *line)
{
	FILE *f = fopen(path, "ae");

	if (!f || fprintf(f, "%s\n", line) < 0 || fclose(f)) {
		perror(path);
		exit(1);
	}
}

/* Returns the number of writes. */
static uint64_t run(uint64_t *words, size_t nr_pages, double percent, const char *path)
{
	uint64_t last = now_us(), longest = 0, nr_writes = 0;
	double due = 0;
	char text[32];

	while (!wants_end) {
		uint64_t gap;

		usleep(TICK_US);
		gap = now_us() - last;
		last += gap;
		longest = gap > longest ? gap : longest;
		due += (double)nr_pages * percent / 100 *
		       (double)(gap < CATCH_UP_US ? gap : CATCH_UP_US) / 1e6;
		for (; (double)nr_writes < due; nr_writes++)
			words[nr_writes * STRIDE % nr_pages * PAGE_WORDS]++;
		if (!wants_report)
			continue;
		wants_report = 0;
		snprintf(text, sizeof(text), "%" PRIu64, longest);
		append(path, text);
		longest = 0;
		last = now_us();
	}
	return nr_writes;
}

int main(int argc, char **argv)
{
	size_t nr_pages = argc == 4 ? strtoul(argv[1], NULL, 10) * PAGES_PER_MIB : 0;
	uint64_t *words = nr_pages ? calloc(nr_pages, PAGE_WORDS * sizeof(*words)) : NULL;
	uint64_t nr_writes;

	if (!words) {
		fprintf(stderr, "usage: dirtier MIB PERCENT FILE\n");
		return 2;
	}
	signal(SIGUSR1, on_signal);
	signal(SIGTERM, on_signal);
	for (size_t i = 0; i < nr_pages * PAGE_WORDS; i++)
		words[i] = content(i);
	wants_report = 1;
	nr_writes = run(words, nr_pages, strtod(argv[2], NULL), argv[3]);
	append(argv[3], is_intact(words, nr_pages, nr_writes) ? "intact" : "damaged");
	free(words);
	return 0;
}
