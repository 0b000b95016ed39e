/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The addresses and ports of a socket as bytes. Pure. */
#ifndef CFS_MIGRATE_INET_WIRE_H
#define CFS_MIGRATE_INET_WIRE_H

#include "common/net/inet_key.h"
#include "wire/codec.h"

/* These return what the functions of wire/codec.h return. */
int inet_end_put(struct wire_writer *w, const struct inet_end *end);
int inet_end_get(struct wire_reader *r, struct inet_end *ret_end);
int inet_key_put(struct wire_writer *w, const struct inet_key *key);
int inet_key_get(struct wire_reader *r, struct inet_key *ret_key);

#endif
