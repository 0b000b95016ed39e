/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What inet_transfer.c needs of the forwarding: the gateway must know of a lock before it is set.
 */
#ifndef CFS_MIGRATE_FORWARD_TRANSFER_H
#define CFS_MIGRATE_FORWARD_TRANSFER_H

#include "migrate/net/forward/steps.h"
#include "migrate/net/inet_sockets.h"

struct source;

/*
 * Tells the gateway STEP_QUIESCE or STEP_STOP, and sets up the forwarding first if that is still
 * to do. DIAG lists the tree's namespace. NEXT is always called, perhaps at once; the move may have
 * failed by then. The caller holds the stage.
 */
void forward_before_lock(struct source *s, enum forward_step step,
			 const struct inet_sockets *sockets, int diag,
			 void (*next)(struct source *s));
/* Does the gateway take the UDP sockets themselves, with the datagrams in them? */
bool forward_takes_datagrams(const struct source *s);

#endif
