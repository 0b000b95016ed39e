/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /cluster/proc for the commands that every user may run. All calls block, on any thread. */
#ifndef CFS_CLI_CLUSTER_PROC_H
#define CFS_CLI_CLUSTER_PROC_H

#include <stddef.h>
#include <stdint.h>

#include "cli/lib/json.h"

/* Returns an O_PATH descriptor of the directory, -ENODEV if it is not mounted, or -errno. */
int cluster_proc_open(void);
/* strerror() for the results of this module. */
const char *cluster_proc_strerror(int err);

/* Reads the start of a file below PROC, without its last newline. Returns the length or -errno. */
int cluster_proc_read(int proc, char *buf, size_t size, const char *path_fmt, ...)
	__attribute__((format(printf, 4, 5)));
/* Writes VALUE to the control file NAME of PID. Returns 0, or -errno with the reason. */
int cluster_proc_control(int proc, uint32_t pid, const char *name, const char *value,
			 char *ret_reason, size_t size);

/*
 * An object for each node, under its name and in the order of the ids: "id", "name", "state",
 * "host" and "port".
 */
int cluster_proc_members(int proc, json_t **ret_nodes);
/* The same for cluster/loads, with a field for each column. An unknown figure is null. */
int cluster_proc_loads(int proc, json_t **ret_nodes);
/* The same for cluster/summary, which has no rows in a small cluster. */
int cluster_proc_summary(int proc, json_t **ret_nodes);
/* The one of MEMBERS that a user means by WORD; or NULL, after "PROGRAM: reason" on stderr. */
json_t *cluster_proc_find_node(const char *program, json_t *members, const char *word);

#endif
