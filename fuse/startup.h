/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The start of a mount, from the command through cfs-holder to the first daemon and back. The
 * command succeeds only when that daemon serves. Otherwise both mounts are removed, and the command
 * prints the daemon's reason.
 *
 * Two pipes carry the outcome: one from the daemon to the holder, one from the holder to the
 * command. An outcome is a text with its NUL, and the empty text means success.
 */
#ifndef CFS_FUSE_STARTUP_H
#define CFS_FUSE_STARTUP_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#define STARTUP_CAUSE_MAX 1024

struct startup {
	int from, to; /* the pipes that the outcome comes from and goes to; -1: none */
	char dir[PATH_MAX], proc_dir[PATH_MAX];
};

/* Why a daemon gave no outcome: ERROR is -ETIMEDOUT, or else STATUS is from waitpid(2). */
void startup_describe_end(int error, int status, char cause[STARTUP_CAUSE_MAX]);

/* ---- the command ---- */

/* IS_FORKING: the holder will be a child, not the command itself. 0 or -errno. */
int startup_init(struct startup *s, const char *dir, const char *proc_dir, bool is_forking);
/* In the process that is about to execute cfs-holder. */
void startup_export(const struct startup *s);
/* The start has failed. Call this with /dev/fuse closed, or the unmounting may wait for ever. */
void startup_fail(struct startup *s, const char *cause);
/* In the parent, with /dev/fuse closed. False: the mounts are gone, and the cause is printed. */
bool startup_await_holder(struct startup *s);

/* ---- cfs-holder ---- */

/* Before it starts the first daemon. 0 or -errno. */
int startup_import(struct startup *s);
/*
 * DAEMON: its pid, or the -errno for which there is none.
 * False: it is killed, the mounts are gone, and the command has the cause.
 */
bool startup_await_daemon(struct startup *s, pid_t daemon);

/* ---- a daemon ---- */

/* CAUSE NULL: it serves. False: it is not the first daemon, so nobody waits for the outcome. */
bool startup_report(const char *cause);

#endif
