/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a rollback and a receive have in common. Mounts can only read the filesystem meanwhile. */
#ifndef CFS_CLI_SNAPSHOT_RESTORE_H
#define CFS_CLI_SNAPSHOT_RESTORE_H

#include "cli/snapshot/link.h"

struct restore {
	struct link *link;
	struct fs_calls calls; /* for changes, after restore_begin() */
	char base[SNAPSHOT_NAME_MAX + 1]; /* empty: no files */
	bool keeps_files; /* the first rollback keeps the present files in a snapshot, */
	char kept[SNAPSHOT_NAME_MAX + 1]; /* which has this name */
	bool checks_first; /* that the base can be read (-EIO) and that its data has room (-EFBIG)
			    */
	uint64_t needed, free; /* bytes, after that */
	bool has_begun, is_confirmed;
	bool has_changed; /* a change has been made, or may have been */
	enum snapshot_mode former_mode;
	char former_base[SNAPSHOT_NAME_MAX + 1];
};

struct restore restore_of(struct link *l);

/* Takes the filesystem over. The link's flags then say in which state it was. */
int restore_begin(struct restore *rs);
/* Makes the read-only state outlast a failover. A change through `calls` does that by itself. */
int restore_confirm(struct restore *rs);
/* Makes the files equal the base. It directly follows restore_begin(). */
int restore_roll_back(struct restore *rs);
/* When the files are complete: sets the tree quotas of directories that were replaced or are back.
 */
int restore_tree_quotas(struct restore *rs);
void restore_print_kept(const struct restore *rs);
/* Gives the filesystem back: read-only and equal to the snapshot RECEIVED or, if that is NULL,
 * writable. */
int restore_end(struct restore *rs, const char *received);
/* After a failure that has changed nothing: the filesystem gets its former mode back. */
void restore_call_off(struct restore *rs);
/*
 * Runs ATTEMPT again if it has failed because the primary has changed. ATTEMPT begins with
 * restore_begin().
 */
int restore_repeat(struct restore *rs, int (*attempt)(struct restore *rs, void *ctx), void *ctx);

#endif
