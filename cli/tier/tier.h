/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the parts of cfs tier share. A subcommand returns the exit status. */
#ifndef CFS_CLI_TIER_TIER_H
#define CFS_CLI_TIER_TIER_H

#include "cli/lib/ask.h"
#include "cluster/config/config_tier.h"
#include "wire/tiers.h"

enum { TIER_ASK_MS = 5000 };

struct tier_args {
	const char *subcommand, *name, *url;
	const char *endpoint, *region, *credentials, *profile;
	uint32_t cold_after_s; /* 0: not given */
	uint32_t grace_s;
	bool has_grace, yes;
	bool virtual_host, is_default, no_default, compress, no_compress, claim, force, no_wait,
		json;
};

/* ---- tier_ask.c ---- */

/* NULL after saying that there is none. */
const struct config_tier *tier_find(const char *verb, const struct config *c, const char *name);
/* False after saying why. One node does it, and the second function has every storing node do it.
 */
bool tier_run_task(const struct cli_node *n, const struct config_tier *t, enum tier_task task);
bool tier_run_everywhere(const struct cli_node *n, const struct config_tier *t,
			 enum tier_task task);
/* These two print nothing, and are false in doubt. */
bool tier_passes_test(const struct cli_node *n, const struct config_tier *t);
bool tier_is_versioned(const struct cli_node *n, const struct config_tier *t);
/* Appends the next names behind AFTER, as OBJECT_LIST gives them. False after saying why. */
bool tier_list_objects(const struct cli_node *n, const struct config_tier *t, const char *after,
		       struct wire_writer *names);

struct tier_usage {
	uint64_t bytes, garbage;
	const struct config_fs *unknown; /* one that is not counted; NULL: all are */
	const struct config_fs *failing; /* one with bytes there, whose last move failed */
	int error; /* of that move */
};

/* One entry for each tier of N. Only primaries that have the configuration VERSION count. */
void tier_ask_usages(const struct cli_node *n, uint64_t version,
		     struct tier_usage ret_usages[CONFIG_TIERS_MAX]);

/* ---- tier_change.c ---- */

int tier_add(struct cli_node *n, const struct tier_args *a);
int tier_set(struct cli_node *n, const struct tier_args *a);
/* The command tier_set; the result is that of cli_order(). */
int tier_order_set(const struct cli_node *n, const struct config_tier *t, uint32_t cold_after_s);

/* ---- tier_list.c ---- */

int tier_list(const struct cli_node *n, const struct tier_args *a);
/* A line that says what becomes of the cold data of FS. */
void tier_print_effect(const struct config *c, const struct config_fs *fs);
void tier_print_grace(const struct config_tier *t);

/* ---- tier_remove.c ---- */

int tier_remove(struct cli_node *n, const struct tier_args *a);

#endif
