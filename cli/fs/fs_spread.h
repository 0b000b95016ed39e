/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings spread and spread-after of `cfs fs`, and how far spreading has come. */
#ifndef CFS_CLI_FS_SPREAD_H
#define CFS_CLI_FS_SPREAD_H

#include "cli/fs/fs.h"

/* Rows of the settings in fs_set.c. */
int fs_spread_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t mode);
bool fs_spread_after_parse(const char *text, uint64_t *ret_s);
int fs_spread_after_set(struct cli_node *n, const struct fs_args *a, uint32_t id, uint64_t seconds);
/* The mode for cfs fs create. False after saying what is wrong. */
bool fs_spread_choose(const struct cli_node *n, const struct fs_args *a, unsigned copies,
		      uint8_t *ret_mode);
/* Does --spread ask for another mode than FS has? */
bool fs_spread_differs(const struct fs_args *a, const struct config_fs *fs);
/* False after saying that the cluster cannot spread yet. */
bool fs_spread_has_level(const struct config *c);
/* Warns if FS spreads with a single replica. */
void fs_spread_check_copies(const struct config_fs *fs);
/* Waits a moment, so that what is written after the command spreads at once. */
void fs_spread_await_volumes(struct cli_node *n, uint32_t id);
/* For cfs fs set. */
void fs_spread_tell(const struct cli_node *n, const struct config_fs *fs);

/* For cfs fs show, and its JSON. */
void fs_spread_show(const struct config *c, const struct config_fs *fs,
		    const struct data_report *data);
void fs_spread_add_settings(const struct config_fs *fs, json_t *row);
void fs_spread_add_progress(const struct data_report *data, json_t *row);

#endif
