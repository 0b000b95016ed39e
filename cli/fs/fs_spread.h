/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings spread and spread-after of `cfs fs`, and how far spreading has come. */
#ifndef CFS_CLI_FS_SPREAD_H
#define CFS_CLI_FS_SPREAD_H

#include "cli/fs/fs.h"

/* Rows of the settings in fs_set.c. */
bool fs_spread_parse(const char *text, uint64_t *ret_mode);
int fs_spread_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t mode);
bool fs_spread_after_parse(const char *text, uint64_t *ret_s);
int fs_spread_after_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t seconds);

#endif
