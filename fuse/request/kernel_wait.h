/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Waits for things that the kernel is about to do and does not announce.
 *
 * Each function returns 0 and calls DONE once, later, from the loop; or it returns -ENOMEM. The
 * status is 0, -ETIMEDOUT, or -ESHUTDOWN at the mount's end.
 */
#ifndef CFS_FUSE_KERNEL_WAIT_H
#define CFS_FUSE_KERNEL_WAIT_H

#include "fuse/state/fstree.h"

typedef void (*kernel_wait_done)(void *ctx, int status);

/*
 * close(2) does not wait for RELEASE, which ends the locks of an open file. This waits until the
 * files of INO that are closed by now have no locks any more, neither here nor at the server.
 */
int kernel_wait_closes(struct fstree *t, uint64_t ino, kernel_wait_done done, void *ctx);
/*
 * Before Linux 6.16, sync(2) only queues the pages of mapped files. This waits until the WRITEs of
 * the whole mount that are queued by now have been answered. It has no time limit.
 */
int kernel_wait_stores(struct fstree *t, kernel_wait_done done, void *ctx);
/* THREAD has sent a request. This waits until it sleeps, for only then /proc has its call. */
int kernel_wait_asleep(struct fstree *t, uint32_t thread, kernel_wait_done done, void *ctx);
/*
 * The same for a thread that has sent a WRITE; the status is also any result of
 * caller_write_call(). WAITS: the thread is known to wait for that WRITE.
 */
int kernel_wait_write_call(struct fstree *t, uint32_t thread, bool waits, kernel_wait_done done,
			   void *ctx);
void kernel_wait_stop(struct mount *m);

#endif
