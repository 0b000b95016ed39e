/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends home what a job stores into its mappings of home's files. */
#ifndef CFS_MIGRATE_FILES_HOMEFS_MAPPINGS_H
#define CFS_MIGRATE_FILES_HOMEFS_MAPPINGS_H

#include "migrate/files/homefs/fs.h"

/* Can N have a mapping into which the job stores? */
bool mappings_are_possible(const struct node *n);
/* A read or a write(2) has put bytes into the kernel's pages. */
void mappings_note_read(struct homefs *fs, struct node *n, const struct clean_fill *fill);
void mappings_note_write(struct homefs *fs, struct node *n, uint64_t off, struct wire_blob data);
/* Sends home what the job has stored into the pages DATA. 0 or -errno. */
int mappings_write_back(struct homefs *fs, struct open_file *f, uint64_t off,
			struct wire_blob data);
/* Have the requests of W been handled? */
bool mappings_are_written(const struct homefs *fs, struct write_back *w);
/* If the clean copies take too much memory, makes the kernel drop its pages, and frees them. */
void mappings_trim(struct homefs *fs, bool may_begin);

#endif
