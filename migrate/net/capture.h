/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the frames that arrive for a job while it moves, and sends them again afterwards, so that
 * no peer waits for its retransmission timer. It listens on the uplink, which also sees the frames
 * from the node and from its other jobs. Whatever is lost here, the peers send again.
 */
#ifndef CFS_MIGRATE_CAPTURE_H
#define CFS_MIGRATE_CAPTURE_H

#include "migrate/net/job_link.h"

struct capture;

/* Keeps requests for new connections from here on. 0 or -errno. */
int capture_new(const struct job_link *link, struct capture **ret_capture);
/* Keeps all frames from here on. */
void capture_all(struct capture *c);
/*
 * Says which of the frames since the last call the job may have missed. While its link is not muted
 * it gets its datagrams. TCP sockets may be locked even then, and TCP ignores duplicates.
 */
enum capture_kind { CAPTURE_TCP, CAPTURE_ALL };
void capture_collect(struct capture *c, enum capture_kind kind);
/* Stops, and sends what was kept: to the job on this node, or else to the LAN. Works once. */
void capture_replay(struct capture *c, bool job_is_here);
/* Returns its socket: closing that takes 10 ms or more, so the caller does it in a worker. */
int capture_free(struct capture *c);

#endif
