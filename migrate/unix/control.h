/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The packets between cfs-migrated and an end of a relay (cfs-unix), on a SOCK_SEQPACKET socket at
 * which the end listens. An end outlives cfs-migrated, also over an upgrade, so this format stays.
 */
#ifndef CFS_MIGRATE_UNIX_CONTROL_H
#define CFS_MIGRATE_UNIX_CONTROL_H

#include <stdint.h>

#include "migrate/unix/link.h"

enum relay_op {
	/* The data is for the other end, or from it. node: where that end is. */
	RELAY_PACKET = 1,
	/* The other end is not on the node that was tried. node: try there; 0: it is gone. */
	RELAY_ABSENT,

	/*
	 * Requests. The reply has the same op and move, and after a failure a reason as its data.
	 * The first descriptor is the directory of the move's images. The second, if there is one,
	 * is a file of struct relayed_fd, where the end marks those that it takes care of.
	 */

	/* Take the unmarked descriptors of one user, and write the image. node: this one. */
	RELAY_START_HOME,
	/* Read the image, and make stand-ins. node: this one; arg: the pid of cfs-job. The reply
	   has a struct relay_terminal for each terminal that CRIU gets. */
	RELAY_START_JOB,
	/* Let the home end stop reading, and wait briefly until the job has read what is under way.
	 */
	RELAY_PAUSE,
	/* The job is stopped: write the image, and do nothing until the verdict. node: the target.
	   An end that serves a process outside the tree writes none, and goes on. */
	RELAY_FREEZE,

	/* The verdict on the move. There is no reply. node: the target. */
	RELAY_COMMIT,
	RELAY_ABORT,

	/* From a job end whose home end is gone, for a new one (reopen.c). node: home. */
	RELAY_REOPEN,

	/*
	 * A request to a job end, which it may start. The descriptors are the directory of proxies,
	 * and a file with a struct proxy_request. The reply has the name of the proxy, if any.
	 * node and arg: as for RELAY_START_JOB.
	 */
	RELAY_PROXY,
};

struct relay_control {
	uint64_t move;
	uint32_t op;
	int32_t status; /* of a reply: 0 or -errno */
	uint32_t node, arg;
};

struct relay_terminal {
	uint64_t dev, ino;
};

#define RELAY_DATA_MAX (LINK_PACKET_MAX + 64)
#define RELAY_SOCKET_BUFFER (4 * LINK_WINDOW) /* holds a whole window, so that none is dropped */
#define RELAY_LISTENER_FD 3 /* cfs-unix starts with it */

/* Among a move's images: the state of the job end, and the socket that gives CRIU the stand-ins. */
#define RELAY_IMAGE_PREFIX "unix-"
#define RELAY_IMAGE RELAY_IMAGE_PREFIX "%016" PRIx64 "-%u.img" /* the relay, its home node */
#define RELAY_STAND_INS "%016" PRIx64 ".fds"

#endif
