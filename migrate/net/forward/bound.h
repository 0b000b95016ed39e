/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the TCP sockets of a job that are only bound, which sock_diag lists only from Linux 6.8 on.
 * A program may hold a port in that way as a lock, or to listen on it later.
 */
#ifndef CFS_MIGRATE_BOUND_H
#define CFS_MIGRATE_BOUND_H

#include <sys/types.h>

#include "common/net/inet_diag.h"

struct seen_socket;

/* Tries whether this kernel lists them. */
bool bound_are_listed(void);
/* Notes a socket that the kernel lists, so that bound_each() leaves it out. *SEEN starts as NULL.
 */
void bound_note_listed(struct seen_socket **seen, const struct inet_entry *entry);
/* Calls FN for those of ROOT and its descendants. The entries have no id. Returns 0 or -errno. */
int bound_each(struct seen_socket **seen, pid_t root, inet_entry_fn fn, void *ctx);

#endif
