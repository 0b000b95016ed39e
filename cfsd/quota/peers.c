/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/quota/peers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

enum { CONNECT_MS = 1000, IDLE_MS = 60000 };

/* This call waits for its connection. */
struct early {
	enum msg_type type;
	struct errand e;
	struct early *prev, *next;
	uint64_t req[];
};

/* Each filesystem has a connection of its own, so that the calls about it can be ended when it gets another server. */
struct peer {
	struct volume *v;
	uint32_t fs, node;
	struct rpc_conn *conn; /* NULL: the next call makes one. */
	unsigned nr_failures;  /* So many attempts to connect have failed in a row. */
	uint64_t used_ms;
	struct early *early;
	struct peer *next;
};

/* The calls that have waited are made, or fail with STATUS. */
static void flush(struct peer *p, int status)
{
	while (p->early) {
		struct early *c = p->early;
		int r;

		DL_DELETE(p->early, c);
		c->e.conn = p->conn;
		r = status < 0 ? status : errand_call(p->v, c->type, c->req, c->e);
		if (r < 0)
			c->e.done(p->v, &c->e, r, NULL);
		free(c);
	}
	volume_wake(p->v);
}

static void up(void *ctx, struct rpc_conn *conn)
{
	struct peer *p = ctx;

	(void)conn;
	p->nr_failures = 0;
	flush(p, 0);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	struct peer *p = ctx;

	(void)conn, (void)err;
	p->conn = NULL;
	p->nr_failures += !!p->early;
	flush(p, -ENOTCONN);
}

/* Only the link between the two may be cut, so every other attempt goes round by a third node. NULL: this one does not. */
static const struct config_node *way_round(const struct peer *p)
{
	const struct file_service *svc = p->v->svc;
	const struct config *c = svc->config;

	for (size_t i = 0; p->nr_failures % 2 && p->node != svc->conf.self && i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[(p->nr_failures / 2 + i) % c->nr_nodes];

		if (n->state == NODE_UP && n->id != p->node && n->id != svc->conf.self)
			return n;
	}
	return NULL;
}

static int dial(struct peer *p)
{
	static const struct rpc_conn_events events = { up, down };
	const struct file_service_conf *conf = &p->v->svc->conf;
	const struct config_node *via = way_round(p), *n = via ? via : config_node_by_id(p->v->svc->config, p->node);
	uint16_t port = n ? (uint16_t)(n->port + conf->port_offset) : 0;
	int r;

	if (!n)
		return -EHOSTUNREACH;
	if (via)
		return rpc_connect_via(conf->rpc, n->host, port, p->node, CONNECT_MS, &events, p, &p->conn);
	r = rpc_connect(conf->rpc, n->host, port, CONNECT_MS, &events, p, &p->conn);
	if (r < 0)
		return r;
	rpc_conn_expect(p->conn, p->node);
	rpc_conn_be_patient(p->conn);
	return 0;
}

static void hang_up(struct peer *p)
{
	rpc_conn_close(TAKE_PTR(p->conn));
	flush(p, -ECANCELED);
}

static struct peer *peer_of(struct volume *v, const struct config_fs *fs)
{
	struct peer *p;

	LL_SEARCH_SCALAR(v->serving->peers, p, fs, fs->id);
	if (!p && (p = calloc(1, sizeof(*p)))) {
		*p = (struct peer){ .v = v, .fs = fs->id, .node = fs->server };
		LL_PREPEND(v->serving->peers, p);
	}
	return p;
}

int peers_call(struct volume *v, uint32_t fs, enum msg_type type, const void *req, struct errand e)
{
	const struct config_fs *f = config_fs_by_id(v->svc->config, fs);
	struct peer *p = f ? peer_of(v, f) : NULL;
	size_t size = msg_info((uint16_t)type)->req_size;
	_cleanup_free_ struct early *c = malloc(sizeof(*c) + size);
	int r = !f ? -ENOENT : !p || !c ? -ENOMEM : p->conn ? 0 : dial(p);

	if (r < 0)
		return r;
	p->used_ms = volume_now_ms(v);
	e.conn = p->conn;
	e.of_serving = true;
	*c = (struct early){ .type = type, .e = e };
	memcpy(c->req, req, size);
	memcpy(c->req, &fs, sizeof(fs));
	memcpy((char *)c->req + offsetof(struct wire_ophdr, epoch), &f->epoch, sizeof(f->epoch));
	if (rpc_conn_is_up(p->conn))
		return errand_call(v, type, c->req, e);
	DL_APPEND(p->early, c);
	c = NULL;
	return 0;
}

/* A connection whose other end has vanished would last for minutes. */
static bool has_vanished(const struct peer *p)
{
	uint32_t silence_ms = p->conn && rpc_conn_is_up(p->conn) ? rpc_conn_silence(p->conn) : 0;

	return silence_ms >= CONNECT_MS && silence_ms != UINT32_MAX;
}

static bool is_of_use(const struct peer *p)
{
	const struct config_fs *f = config_fs_by_id(p->v->svc->config, p->fs);

	return f && f->server == p->node && volume_now_ms(p->v) < p->used_ms + IDLE_MS && !has_vanished(p);
}

void peers_tick(struct volume *v)
{
	for (struct peer **at = &v->serving->peers, *p; (p = *at);) {
		if (is_of_use(p)) {
			at = &p->next;
			continue;
		}
		*at = p->next;
		hang_up(p);
		free(p);
	}
}

void peers_end(struct volume *v)
{
	for (struct peer *p; (p = v->serving->peers); free(p)) {
		v->serving->peers = p->next;
		rpc_conn_close(p->conn);
		for (struct early *c; (c = p->early); free(c))
			p->early = c->next;
	}
}
