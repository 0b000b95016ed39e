/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps a job from binding a port that another process has on the gateway's node: an idle socket
 * holds that port in the job's namespace, so bind(2) fails there as it would at home.
 */
#ifndef CFS_MIGRATE_TAKEN_H
#define CFS_MIGRATE_TAKEN_H

#include "wire/codec.h"
#include "common/net/inet_diag.h"

struct taken_port;

/* *PORTS starts as NULL. It gets the ports of LIST (steps.h) that are free in NS, and no others. */
void taken_update(struct taken_port **ports, int ns, const struct wire_blob *list);
/* Is ENTRY one of the idle sockets? */
bool taken_has(struct taken_port *ports, const struct inet_entry *entry);

#endif
