/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A job's new connections to the sockets of its home. */
#ifndef CFS_MIGRATE_UNIX_PROXY_H
#define CFS_MIGRATE_UNIX_PROXY_H

#include "migrate/unix/relay.h"

struct proxy_request;

/* The file of e->request. 0 or -errno. */
int proxy_read_request(const struct relay_end *e, struct proxy_request *ret_request);
void proxy_take_request(struct relay_end *e);
/* Goes on with e->request. */
void proxy_step(struct relay_end *e);
/* False: F is of another kind. */
bool proxy_take_frame(struct relay_end *e, struct link_frame *f);
/* Home: connects C, or tries again later. */
void proxy_connect(struct relay_end *e, struct channel *c);
void proxies_accept(struct relay_end *e);
void proxies_release(struct relay_end *e);

#endif
