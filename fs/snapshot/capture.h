/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a record must add so that the snapshots keep their keys, and the files that it removes. */
#ifndef CFS_FS_SNAPSHOT_CAPTURE_H
#define CFS_FS_SNAPSHOT_CAPTURE_H

#include "fs/snapshot/versions.h"

/*
 * Adds to VERSIONS the old values that CHANGES replace, from *POS on (0 at first). They may be
 * committed with the changes or before them. Returns 1 if it has stopped at about 1 MiB, and 0 at
 * the end. There is a snapshot.
 */
int capture_keys(const struct snapshots *all, const struct batch *changes, size_t *pos,
		 struct batch *versions);
/*
 * Adds to VERSIONS the deletion of those that CHANGES make needless: a key has come and gone since
 * the newest snapshot. Call it after capture_keys(), and commit the result with the changes.
 */
int capture_forget_temporary(const struct snapshots *all, const struct batch *changes,
			     struct batch *versions);
/*
 * The key F of INO is about to go, and its inode gets no version. Adds to VERSIONS what the
 * snapshots that have an older inode need. There may be no snapshot.
 */
int capture_head(const struct snapshots *all, uint64_t ino, struct batch *versions);
/*
 * A removed file whose backing file a snapshot reads becomes a hidden inode, so nothing is copied.
 * POS is that of TXN's record.
 */
int capture_removed_files(const struct snapshots *all, struct wire_logpos pos, struct txn *txn);

#endif
