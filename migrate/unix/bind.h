/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The sockets that a job binds in a data directory while it is away. */
#ifndef CFS_MIGRATE_UNIX_BIND_H
#define CFS_MIGRATE_UNIX_BIND_H

#include "migrate/unix/relay.h"

struct proxy_request;

/* Job end: asks home for the socket of REQUEST, which is e->request. The answer ends that. */
void bind_ask(struct relay_end *e, const struct proxy_request *request);
/* Job end: takes back what bind_ask() has asked for, if that is not answered yet. */
void bind_cancel(struct relay_end *e);
/* Job end: goes on with a listener that has CHANNEL_EARLY. */
void bind_look(struct relay_end *e, struct channel *c);
/* Home: tells the job end of the files that have got another name. */
void bind_follow_files(struct relay_end *e);
/* False: F is of another kind. */
bool bind_take_frame(struct relay_end *e, struct link_frame *f);

#endif
