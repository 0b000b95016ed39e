/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings of cfs fs that say how bytes are stored: classes, packing and coding. */
#ifndef CFS_CLI_FS_STORAGE_H
#define CFS_CLI_FS_STORAGE_H

#include "cli/fs/fs.h"
#include "cluster/config/config_storage.h"

bool fs_storage_parse_class(const char *text, uint64_t *ret_class);
bool fs_storage_parse_pack(const char *text, uint64_t *ret_mode);
bool fs_storage_parse_code(const char *text, uint64_t *ret_code);

/* AFTER has the new settings, and GIVEN a bit for each one that the command names. */
bool fs_storage_check(const struct config *c, const struct config_fs *after, unsigned given);
int fs_storage_set(struct cli_node *n, const struct config_fs *after, unsigned given);
void fs_storage_tell(const struct config *c, const struct config_fs *fs, unsigned given);
/* Waits until the replicas lie on the classes that GIVEN names. Returns an exit status. */
int fs_storage_await_classes(struct cli_node *n, uint32_t id, unsigned given);

void fs_storage_show(const struct config *c, const struct config_fs *fs,
		     const struct data_report *data);
void fs_storage_add_settings(const struct config_fs *fs, json_t *row);

#endif
