/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * ETXTBSY across nodes. The server does not know why a mount has a file open, so before another
 * mount writes to a program, it asks those that have. That needs no state, so it survives a
 * failover, and a mount can start a cached program without a message.
 */
#ifndef CFS_CFSD_RUNNING_H
#define CFS_CFSD_RUNNING_H

#include "cfsd/volume/request.h"

/* R has succeeded so far. True: it waits for other mounts, and is answered from here. */
bool running_ask(struct request *r);

#endif
