/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One connection to a filesystem's primary, which follows a failover. All calls block. */
#ifndef CFS_CLUSTER_CLIENT_PRIMARY_LINK_H
#define CFS_CLUSTER_CLIENT_PRIMARY_LINK_H

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

/* The caller sets the fields up to `ctx`, and zeroes the others. */
struct primary_link {
	uint32_t fs;
	const struct config **config;
	int (*refresh)(void *ctx); /* updates *config; 0 or -errno */
	bool (*tell_wait)(void *ctx); /* may be NULL; a slow call repeats it until it is true */
	void *ctx;

	unsigned nr_connections; /* that it has made */
	uv_loop_t loop;
	uv_timer_t timer;
	struct rpc *rpc;
	struct rpc_conn *conn;
	bool is_up;
};

/* 0 or -errno. L must be closed in both cases. The first call connects. */
int primary_link_open(struct primary_link *l, const struct rpc_self *self,
		      struct tls_identity *tls);
void primary_link_close(struct primary_link *l);

/* Appends the encoded reply to REPLY. -ENOTCONN: no node has answered as the primary. */
int primary_link_call_once(struct primary_link *l, enum msg_type type, const void *req,
			   struct wire_writer *reply);
/* Repeats the call at the next primary. -EHOSTUNREACH: there has been none for a minute. */
int primary_link_call(struct primary_link *l, enum msg_type type, const void *req,
		      struct wire_writer *reply);
/* A guid or nonce for a request. It is never 0. */
uint64_t primary_link_random(void);

#endif
