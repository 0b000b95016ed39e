/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transfer of files that travel as copies (docs/design/libraries.md). The target keeps each as
 * an unlinked file on a tmpfs that is mounted nowhere, and CRIU opens it in place of the original.
 */
#ifndef CFS_MIGRATE_FILE_COPY_H
#define CFS_MIGRATE_FILE_COPY_H

#include <stdbool.h>

#include "migrate/dump/saved.h"
#include "migrate/move/transfer.h"
#include "wire/rpc/rpc.h"

/* ---- file_copy.c ---- */

/* The descriptor that stands for the file KEY of the images, or -ENOENT. It stays T's. */
int file_copy_find(const struct target *t, const char *key);
/*
 * Makes the target's own file FD stand for the offered one, or a new copy if FD is -1. Returns the
 * descriptor, which stays T's; -EFBIG: the copies would exceed REPLACED_MAX; or another -errno.
 */
int file_copy_add(struct target *t, const struct msg_move_file_offer_req *offer, int fd);
/* Appends a piece to a new copy. 0 or -errno. */
int file_copy_write(struct target *t, const struct msg_move_file_data_req *req);

/* ---- target_files.c ---- */

/* Answers whether the target has the file, wants it, or refuses. */
void target_file_offered(struct target *t, struct rpc_req *rq,
			 const struct msg_move_file_offer_req *offer);

/* ---- source_files.c ---- */

/* Names the files that CRIU must not look up. */
void source_files_dump_options(const struct source *s, struct criu_options *o);
size_t source_files_count(const struct source *s);
/* False: file NR cannot travel as a copy. RET_FD stays S's, and is -1 for a stand-in. */
bool source_files_offer(const struct source *s, size_t nr,
			struct msg_move_file_offer_req *ret_offer, int *ret_fd);

/* ---- source_save_copies.c ---- */

/*
 * [worker] Adds the copies and their offers to a checkpoint. 0 or -errno. If the error is about a
 * file of the tree, *RET_PATH is set to its name.
 */
int source_save_copies(const struct source *s, struct saved *saved, const char **ret_path);

#endif
