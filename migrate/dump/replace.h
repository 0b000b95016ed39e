/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How a restart puts a file back: it keeps the newer contents, and then overwrites the file. The
 * file keeps its inode, for its other names and for programs that have it open. Both steps block,
 * are durable on return, and return 0 or -errno.
 */
#ifndef CFS_MIGRATE_DUMP_REPLACE_H
#define CFS_MIGRATE_DUMP_REPLACE_H

#include "migrate/process/rights.h"

struct kept_copy {
	int dir; /* as for openat(2) */
	const char *name; /* appears only when the copy is complete */
	const char *partial; /* its name until then */
	const struct rights *user; /* for these names; NULL: the caller's */
};

/*
 * Copies FILE from OFFSET on. The caller closes *COPY. If that is an empty file and not -1, it gets
 * the contents when the user cannot create a file, and the result is 1.
 */
int replace_keep(int file, off_t offset, struct kept_copy where, int *copy);
int replace_contents(int file, int from);

#endif
