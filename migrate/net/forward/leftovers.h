/* SPDX-License-Identifier: GPL-2.0-or-later */
/* State of a node's kernel that is left from before a job went away, and hinders its return. */
#ifndef CFS_MIGRATE_LEFTOVERS_H
#define CFS_MIGRATE_LEFTOVERS_H

#include "migrate/net/forward/claims.h"

/*
 * Removes, as far as the kernel allows it:
 * - connections in TIME_WAIT on the moving ports, beside which CRIU may be unable to bind;
 * - conntrack entries of SOCKETS (steps.h) that are connected to each other. Their packets never
 *   came here, so the firewall would take the next ones for invalid.
 */
void leftovers_clear(int diag, const struct claims *claims, const struct wire_blob *sockets);

#endif
