/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files and links of the tree: operations of libfuse; subtree_ctx() is the procfs. */
#ifndef CFS_PROCFS_FILE_H
#define CFS_PROCFS_FILE_H

#include "fuse/kernel/subtree.h"

struct procfs;
struct openings;

/* For fs->openings: files are opened in turns, so that no user takes the mount's thread or memory for himself. 0 or -ENOMEM. */
int file_openings_new(struct procfs *fs);
/* Nobody gets his turn any more. NULL is fine. */
void file_openings_free(struct openings *t);

void file_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void file_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void file_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void file_readlink(fuse_req_t req, fuse_ino_t ino);
/* Answered when what was asked for is done; a signal that ends or interrupts the writer ends the waiting. SIGINT cancels a move. */
void file_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		struct fuse_file_info *fi);

#endif
