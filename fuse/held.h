/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What mount.fuse.cfs, cfs-holder and the daemon agree on. */
#ifndef CFS_FUSE_HELD_H
#define CFS_FUSE_HELD_H

#include <signal.h>
#include <stddef.h>

/* In the daemon's environment: "FS,PROC,KEPT", descriptors that cfs-holder has open, too: /dev/fuse of both mounts
   (attach.h), and memory (kept.h). */
#define HELD_ENV "CFS_HELD"

/* Exit status of a daemon, besides 0, when the mount is gone. */
#define HELD_OVER 3  /* no other can go on with it */
#define HELD_AGAIN 4 /* another shall */

/* The holder passes SIGTERM and SIGINT on as this. A shutdown signals both, and the daemon must not take that for a second signal. */
#define HELD_END SIGUSR1

/*
 * Blocks (SIG_BLOCK) or admits (SIG_UNBLOCK) the signals that end the mount or change its daemon. Each of the three starts the next
 * with them blocked: a daemon that died of SIGTERM before it had a handler would be started again, and the mount would stay.
 */
static inline void held_signals(int how)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, HELD_END);
	sigprocmask(how, &set, NULL);
}

#endif
