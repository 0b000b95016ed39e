/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings tier and cold-after: rows of fs_set.c. They are set together, in any order. */
#ifndef CFS_CLI_FS_TIER_H
#define CFS_CLI_FS_TIER_H

#include "cli/fs/fs.h"

bool fs_tier_parse(const char *text, uint64_t *ret_unused);
int fs_tier_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t unused);
bool fs_cold_after_parse(const char *text, uint64_t *ret_s);
int fs_cold_after_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t seconds);

#endif
