/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/flows.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/inet_diag.h"
#include "common/net/netns.h"

enum { CLIENTS_LEN_MAX = WIRE_BLOB_MAX - 4096 };

struct listing {
	uv_work_t work;
	struct rpc_req *rq;
	struct inet_end local;
	struct wire_writer clients;
	uint32_t missing;
	int status;
};

static void add_client(void *ctx, const struct inet_entry *entry)
{
	const struct inet_end *peer = &entry->key.peer;
	struct listing *l = ctx;
	uint8_t port[2];

	if (!peer->port || memcmp(&entry->key.local, &l->local, sizeof(l->local)) != 0)
		return;
	if (l->clients.len >= CLIENTS_LEN_MAX) {
		l->missing++;
		return;
	}
	put_be16(port, peer->port);
	wire_put_bytes(&l->clients, inet_end_bytes(peer), ip_size(inet_end_family(peer)));
	wire_put_bytes(&l->clients, port, sizeof(port));
}

/* On a worker. A connection that is half made counts too. */
static void list(uv_work_t *work)
{
	struct listing *l = work->data;
	_cleanup_close_ int diag = inet_diag_open(NETNS_HERE);

	l->status = inet_diag_each_on_port(diag, IPPROTO_TCP,
					   INET_STATES_CONNECTED | INET_STATE(TCP_SYN_RECV),
					   l->local.port, add_client, l);
}

static void on_listed(uv_work_t *work, int status)
{
	struct listing *l = work->data;
	struct msg_service_flows_rep rep = { { l->clients.buf, (uint32_t)l->clients.len },
					     l->missing };

	rpc_reply(l->rq, status ?: l->status ?: l->clients.err, &rep);
	wire_writer_release(&l->clients);
	free(l);
}

void flows_serve(void *loop, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_service_flows_req *req = msg;
	const struct ip ip = config_ip_of_blob(&req->address);
	struct listing *l = ip.family && req->port ? calloc(1, sizeof(*l)) : NULL;

	(void)conn;
	if (!l) {
		rpc_reply(rq, ip.family && req->port ? -ENOMEM : -EINVAL, NULL);
		return;
	}
	l->work.data = l;
	l->rq = rq;
	l->local = inet_end_make(ip.family, ip.bytes, req->port);
	wire_writer_init(&l->clients);
	uv_queue_work(loop, &l->work, list, on_listed);
}
