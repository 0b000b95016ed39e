/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether the data fits where a configuration wants it. A command that moves data applies its
 * change to a copy of the configuration, and asks here before it gives the order.
 */
#ifndef CFS_CLI_STATUS_FIT_H
#define CFS_CLI_STATUS_FIT_H

#include "cli/lib/data_report.h"

enum { FIT_WHY_MAX = 512 };

struct fit_change {
	struct config *after; /* It has the same filesystems as the present one. NULL: no memory. */
	uint32_t node; /* that is drained, or loses a disk; 0: none */
	const char *dir; /* of that disk, or NULL */
};

/* ---- fit_plan.c, pure ---- */

struct fit_size {
	uint64_t own; /* what one of its own replicas takes on a disk */
	uint64_t files; /* what its files have, wherever that lies */
};

struct fit_facts {
	const struct config *config; /* the present one */
	const json_t *disks; /* cli/status/disks.h */
	const struct data_reports *data;
	/* It can take seconds, so it is called only for a replica that has to move or grow. */
	struct fit_size (*measure)(void *ctx, const struct config_fs *fs);
	void *ctx;
};

struct fit_plan {
	uint64_t lacking; /* bytes that find no place */
	char why[FIT_WHY_MAX]; /* of the largest part of them, with the remedy */
	/* Replicas for which the cluster could choose a node that is too small. To be freed. */
	struct cmd_fs_place *orders;
	size_t nr_orders;
};

/*
 * Nothing is lacking if the data lacks at least as much without the change, so that a change
 * which has got stuck can always be taken back. 0 or -ENOMEM.
 */
int fit_plan(const struct fit_facts *facts, const struct fit_change *change,
	     struct fit_plan *ret_plan);

/* ---- fit_ask.c ---- */

#define FIT_CHANGE(name, config) \
	__attribute__((cleanup( \
		fit_change_release))) struct fit_change name = { .after = config_copy(config) }

void fit_change_release(struct fit_change *change);
/* A command that the cluster would refuse has no effect. */
void fit_change_apply(struct fit_change *change, enum config_cmd type, const void *cmd);
/* Changes nothing. */
bool fit_refuses(const struct cli_node *n, const struct fit_change *change,
		 char ret_why[FIT_WHY_MAX]);
/* False after a message. Otherwise it has given the plan's orders, and the change must follow. */
bool fit_prepare(const char *verb, const struct cli_node *n, const struct fit_change *change);

#endif
