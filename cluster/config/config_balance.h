/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The administrator's settings for process balancing: the nodes that take part, and the programs.
 */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_BALANCE_H
#define CFS_CLUSTER_CONFIG_CONFIG_BALANCE_H

#include "cluster/config/config.h"

#define CONFIG_BALANCE_LEVEL 8u

/* Whether the node is up and meant to run jobs: it is neither drained nor a witness. */
bool config_node_takes_jobs(const struct config_node *n);
/* Whether the balancer may move processes from or to the node. */
bool config_node_balances(const struct config *c, const struct config_node *n);

/* An absolute path or a name without a slash, and without control characters. */
bool balance_program_is_valid(const char *program);
/* The line of PROGRAMS that is PROGRAM, or NULL. */
const char *balance_programs_find(const char *programs, const char *program);
/* Whether PROGRAMS has a process's executable PATH, or its NAME, which the kernel cuts to 15 bytes.
 */
bool balance_programs_match(const char *programs, const char *path, const char *name);

/* For config.c. */
bool config_balance_is_default(const struct config *c);
void config_balance_put(struct wire_writer *w, const struct config *c);
int config_balance_get(struct wire_reader *r, struct config *c);

#endif
