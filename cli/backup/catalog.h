/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The names and snapshots of backups, which both sites must agree on. docs/design/backups.md has
 * the format of the catalog.
 */
#ifndef CFS_CLI_BACKUP_CATALOG_H
#define CFS_CLI_BACKUP_CATALOG_H

#include "cli/lib/json.h"
#include "cli/snapshot/link.h"

/* At the top of the second site's tree. It has a directory for each name of backups. */
#define CATALOG_TOP "/.backups"

enum { CATALOG_FORMAT = 1, CATALOG_ID_SIZE = 17 };

/* JSON has no unsigned 64-bit numbers, so ids are text. Valid until the enclosing block ends. */
#define ID_TEXT(id) catalog_id_text(id, (char[CATALOG_ID_SIZE]){ 0 })
const char *catalog_id_text(uint64_t id, char buf[CATALOG_ID_SIZE]);

/* Letters, digits, "_" and "-", which cannot come first. */
bool catalog_name_is_good(const char *name);
/* The filesystem that holds the backups NAME of FS at the second site. False after a message. */
bool catalog_copy_name(const char *name, const char *fs, char ret_copy[CONFIG_NAME_MAX]);
/* The last of a list, or NULL. */
json_t *catalog_newest(const json_t *backups);

/* A new object with the guids of BACKUPS as its keys. */
json_t *catalog_guids(const json_t *backups);
/* The same for the snapshots in T that can be sent, or be the base of a stream. */
json_t *catalog_guids_in(const struct snapshot_table *t);
/* The newest such snapshot whose guid is a key of GUIDS, or NULL. */
const struct snapshot *catalog_find(const struct snapshot_table *t, const json_t *guids);
/* Removes the snapshots that begin with PREFIX and are not in KEPT. False after a message. */
bool catalog_prune(struct link *l, const char *prefix, const json_t *kept);
/* 1 or 0, or -errno after a message. */
int catalog_has_files(const struct link *l);

#endif
