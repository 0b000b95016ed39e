/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes inodes of a replica as entries of a POSIX (pax) tar stream, and counts what it cannot. */
#ifndef CFS_BACKUP_EXPORT_TAR_H
#define CFS_BACKUP_EXPORT_TAR_H

#include <stdio.h>

#include "cfsd/store/store.h"
#include "fs/inode/inode.h"

struct export
{
	struct store *store;
	void (*progress)(struct export *x); /* called after each piece of work */
	uint64_t total_inodes, total_bytes; /* in the replica */
	struct fs_view view; /* of the store, with its objects */
	uint64_t nr_entries, nr_bytes, nr_flagged, nr_damaged; /* so far */

	FILE *out;
	uint8_t *buf;
};

/*
 * These return 0, or what ends the export: -ENOMEM, or -EIO with the reason on stderr if the stream
 * cannot be written. Damage in the replica is no such error: it is reported and counted.
 */

/* The caller has set the first four fields of X. */
int export_tar_begin(struct export *x, FILE *out);
/* FIRST_PATH: the name under which the inode is in the stream already, or NULL. 1: it is left out.
 */
int export_tar_add(struct export *x, const char *path, const struct inode *in,
		   const char *first_path);
/* A junction, with the attributes of TOP, the top directory of the store INNER. */
int export_tar_add_junction(struct export *x, const char *path, const struct store *inner,
			    const struct inode *top);
/* Without IS_COMPLETE the stream gets no end marker. */
int export_tar_end(struct export *x, bool is_complete);

/* One line on stderr about PATH. The second counts it as damage. */
void export_note(const char *path, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define export_damage(x, ...) ((x)->nr_damaged++, export_note(__VA_ARGS__))

#endif
