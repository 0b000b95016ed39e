/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The subcommands of cfs snapshot. Each returns the exit status. */
#ifndef CFS_CLI_SNAPSHOT_H
#define CFS_CLI_SNAPSHOT_H

#include "cli/lib/json.h"
#include "cli/snapshot/link.h"

struct snapshot_args {
	const char *verb, *fs;
	const char *path; /* that was given for the filesystem, or NULL */
	const char **names; /* of snapshots */
	size_t nr_names;
	const char *since;
	bool is_joined; /* the first name came as FILESYSTEM@SNAPSHOT */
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
/* The same through the mount, for a user who cannot read the node's key. */
int snapshot_list_own(const struct snapshot_args *a);
int snapshot_schedule(struct link *l, const struct snapshot_args *a);
int snapshot_diff(struct link *l, const struct snapshot_args *a);
int snapshot_send(struct link *l, const struct snapshot_args *a);
int snapshot_receive(struct link *l, const struct snapshot_args *a);
int snapshot_rollback(struct link *l, const struct snapshot_args *a);

#endif
