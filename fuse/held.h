/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What mount.fuse.cfs, cfs-holder and the daemon agree on. */
#ifndef CFS_FUSE_HELD_H
#define CFS_FUSE_HELD_H

#include <signal.h>
#include <stddef.h>

#include "common/bytes.h"

/* In the daemon's environment: the descriptors that cfs-holder has open, too. */
#define HELD_ENV "CFS_HELD"

/* Only append. The device comes after every /dev/fuse, because closing it can wait for them. */
enum {
	HELD_FS, /* /dev/fuse of both mounts (attach.h) */
	HELD_PROC,
	HELD_KEPT, /* memory (kept.h) */
	HELD_FS_PENDING, /* memory (pending.h) */
	HELD_PROC_PENDING,
	HELD_BACKING, /* /dev/fuse of the loop device's backing file (syncdev.h) */
	HELD_BACKING_PENDING,
	HELD_DEVICE, /* a socket with the loop device in its queue (device.h) */
	HELD_FDS
};

/* -1: the mount has no such thing. */
struct held {
	int fds[HELD_FDS];
};

struct held held_none(void);
/* Passes them on to the program that is executed next. */
void held_export(const struct held *h);
/* 0 or -EINVAL. */
int held_import(struct held *ret_held);
void held_close(struct held *h);
/* For cfs-holder. With the last descriptor of /dev/fuse the kernel fails all requests. */
void held_close_imported(void);

/* Exit status of the command, and of a holder in its place, when the mounting has failed: as mount(8) has it. */
#define EXIT_MOUNT 32

/* Exit status of a daemon, besides 0, when the mount is gone. */
#define HELD_OVER 3  /* no other can go on with it */
#define HELD_AGAIN 4 /* another shall */

/* The holder passes SIGTERM and SIGINT on as this. A shutdown signals both, and the daemon must not take that for a second signal. */
#define HELD_END SIGUSR1

/* These end the mount or change its daemon. */
static const int held_signal_numbers[] = { SIGTERM, SIGINT, SIGHUP, HELD_END };

/*
 * Blocks (SIG_BLOCK) or admits (SIG_UNBLOCK) them. Each of the three programs starts the next with them blocked: a daemon that died
 * of SIGTERM before it had a handler would be started again, and the mount would stay.
 */
static inline void held_signals(int how)
{
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_LEN(held_signal_numbers); i++)
		sigaddset(&set, held_signal_numbers[i]);
	sigprocmask(how, &set, NULL);
}

#endif
