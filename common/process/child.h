/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A program that cfsd runs beside itself and starts again when it dies. Loop thread only. */
#ifndef CFS_CFSD_CHILD_H
#define CFS_CFSD_CHILD_H

#include <uv.h>

struct child;

/*
 * Starts NAME, found in $CFS_LIBEXEC, beside this program, or where the build leaves it (../BUILD_DIR/). 0; -ENOENT:
 * it is nowhere (*ret_c is not written); other -errno. One that ends is started again after a second.
 */
int child_start(uv_loop_t *loop, const char *name, const char *build_dir, struct child **ret_c);
/* The same with an argument, for one that has a job to finish: after it has ended with status 0 it is not started again. */
int child_start_job(uv_loop_t *loop, const char *name, const char *build_dir, const char *arg, struct child **ret_c);
/* Where child_start() would find NAME. 0 or -ENOENT. */
int child_find(const char *name, const char *build_dir, char *ret_path, size_t size);
/* SIGTERM, SIGKILL two seconds later; memory goes when the loop has run. NULL is fine. */
void child_stop(struct child *c);
/* The same, and calls ENDED when the program has ended, never before return. C must not be NULL. */
void child_stop_then(struct child *c, void (*ended)(void *ctx), void *ctx);

#endif
