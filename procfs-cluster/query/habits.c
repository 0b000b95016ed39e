/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/query/habits.h"

#include <stdio.h>
#include <string.h>

/* For a program that has not scanned yet. */
#define USUAL (1u << PROC_FILE_statm | 1u << PROC_FILE_status | 1u << PROC_FILE_cmdline)

static struct habit *find(struct habits *h, const char *program)
{
	for (struct habit *p = h->programs; p < h->programs + HABITS_MAX; p++)
		if (p->turn && !strncmp(p->program, program, sizeof(p->program) - 1))
			return p;
	return NULL;
}

static struct habit *replace_oldest(struct habits *h, const char *program)
{
	struct habit *oldest = h->programs;

	for (struct habit *p = h->programs; p < h->programs + HABITS_MAX; p++)
		if (p->turn < oldest->turn)
			oldest = p;
	*oldest = (struct habit){ 0 };
	snprintf(oldest->program, sizeof(oldest->program), "%s", program);
	return oldest;
}

uint32_t habits_scan(struct habits *h, const char *program)
{
	struct habit *p = find(h, program);
	uint32_t files = p ? 0 : USUAL;

	if (!p)
		p = replace_oldest(h, program);
	p->turn = ++h->turns;
	for (unsigned i = HABIT_SCANS; i--;) {
		files |= p->read[i];
		p->read[i] = i ? p->read[i - 1] : 0;
	}
	/* The node learns from stat that a process has ended. */
	return files | 1u << PROC_FILE_stat;
}

void habits_read(struct habits *h, const char *program, unsigned file)
{
	struct habit *p = find(h, program);

	if (p)
		p->read[0] |= 1u << file;
}
