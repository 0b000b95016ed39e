/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The subcommands of cfs snapshot. Each returns the exit status. */
#ifndef CFS_CLI_SNAPSHOT_H
#define CFS_CLI_SNAPSHOT_H

#include "cli/lib/json.h"
#include "cli/snapshot/link.h"

struct snapshot_args {
	const char *verb, *fs;
	char **names; /* the words after the filesystem */
	size_t nr_names;
	const char *since;
	bool json, force, hold, off, no_space, has_counts;
	uint32_t keep[SNAPSHOT_PERIODS];
	bool is_named[SNAPSHOT_PERIODS]; /* the command gives that count */
};

/* As options and in JSON. */
extern const char *const snapshot_period_names[SNAPSHOT_PERIODS];

/* The counts of T's schedule, which the next two functions take. */
json_t *schedule_json(const struct snapshot_table *t);
bool schedule_is_on(const json_t *counts);
void schedule_print(const char *fs, const json_t *counts);

/* A->fs NULL: of all filesystems. */
int snapshot_list(struct cli_node *n, const struct snapshot_args *a);
int snapshot_schedule(struct link *l, const struct snapshot_args *a);
int snapshot_diff(struct link *l, const struct snapshot_args *a);
int snapshot_send(struct link *l, const struct snapshot_args *a);
int snapshot_receive(struct link *l, const struct snapshot_args *a);
int snapshot_rollback(struct link *l, const struct snapshot_args *a);

#endif
