/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A reboot empties /tmp, but the jobs that have left the node live on. So the node saves their
 * users' files there when it stops, and puts them back at the next boot. Blocking, and for root.
 * STORE is the directory TMP_FILES_STORE of the state directory, and ROOT stands for "/".
 */
#ifndef CFS_MIGRATE_TMP_FILES_H
#define CFS_MIGRATE_TMP_FILES_H

#include "wire/codec.h"

#define TMP_FILES_STORE "tmp-files"
#define TMP_FILES_ARCHIVE "archive"
#define TMP_FILES_SAVED_IN "saved-in" /* the boot id */

struct tmp_files_size {
	uint64_t needed, room; /* bytes */
};

/* Opens the store. As open(2). */
int tmp_files_open_store(const char *state_dir);
/* Has there been no reboot since the files were saved? */
bool tmp_files_are_of_this_boot(int store);
/* Services make such a file of this owner anew at each boot, so it is not saved. */
bool tmp_files_is_of_system(const char *path, uint32_t owner);

/* All return 0 or -errno. Here STORE can be any directory on the store's filesystem. */
int tmp_files_measure(int root, int store, const uint32_t *uids, size_t nr_uids,
		      struct tmp_files_size *ret_size);
int tmp_files_save(int root, int store, const uint32_t *uids, size_t nr_uids);
/* Replaces no name that exists, and removes the archive. */
int tmp_files_restore(int root, int store);

#endif
