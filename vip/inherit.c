/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/inherit.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/config/config_address.h"
#include "common/by_id.h"
#include "common/clock.h"
#include "common/log.h"

enum {
	ASK_MS = 5000,
	PINS_AT_ONCE = 2000,
	TURN_MS = 30, /* then the loop runs again, or the lease would end meanwhile */
};

/* The question to one server about one service. */
struct inquiry {
	struct inquiry *next;
	struct vip_node *node; /* NULL: nobody wants the answer any more */
	uint32_t service, server;
	struct ip ip;
	uint16_t port;
	bool is_answered;
	int status;
	uint8_t *clients;
	size_t nr, nr_pinned, nr_missing;
};

static void inquiry_free(struct inquiry *q)
{
	q->node = NULL;
	if (!q->is_answered)
		return;
	free(q->clients);
	free(q);
}

static size_t client_size(const struct inquiry *q)
{
	return ip_size(q->ip.family) + sizeof(q->port);
}

static void on_answer(void *ctx, int status, const void *msg)
{
	const struct msg_service_flows_rep *rep = msg;
	struct inquiry *q = ctx;

	q->is_answered = true;
	if (!q->node) {
		inquiry_free(q);
		return;
	}
	q->status = status;
	if (!status && rep->clients.len) {
		q->clients = malloc(rep->clients.len);
		q->status = q->clients ? 0 : -ENOMEM;
	}
	if (!status && q->clients) {
		memcpy(q->clients, rep->clients.p, rep->clients.len);
		q->nr = rep->clients.len / client_size(q);
		q->nr_missing = rep->missing;
	}
	q->node->wake(q->node);
}

static void on_connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct inquiry *q = ctx;
	struct msg_service_flows_req req = { config_ip_blob(&q->ip), q->port };

	status = status ?: rpc_call(conn, MSG_service_flows, &req, ASK_MS, on_answer, q);
	if (status)
		on_answer(q, status, NULL);
}

void inheritance_ask(struct inheritance *in, const struct balancing *how, const struct balancer *b)
{
	const struct config *c = how->node->config;
	const struct config_service *s = config_service_by_id(c, b->service);

	for (size_t i = 0; s->protocol == IPPROTO_TCP && i < b->targets.nr; i++) {
		const struct target *t = &b->targets.v[i];
		const struct ip *ip = s->forwarding == FORWARD_NAT ? &t->report.ip : &how->vip->ip;
		struct inquiry *q = t->is_down || !ip->family ? NULL : malloc(sizeof(*q));

		if (!q)
			continue;
		*q = (struct inquiry){ NULL,	how->node, s->id,
				       t->node, *ip,	   config_service_server_port(s) };
		LL_PREPEND(in->inquiries, q);
		peers_get(how->node->peers, config_node_by_id(c, t->node), on_connected, q);
	}
}

static void log_loss(const struct inquiry *q, const struct config *c)
{
	const char *service = config_service_by_id(c, q->service)->name;
	const char *server = config_node_by_id(c, q->server)->name;

	if (q->status)
		log_warn("service",
			 "%s: the connections of %s cannot be taken over, and may be reset: %s",
			 service, server,
			 q->status == -EEXIST ? "another program runs the sync daemon of IPVS" :
						strerror(-q->status));
	else if (q->nr_missing)
		log_warn("service", "%s: %s has too many connections: %zu of them may be reset",
			 service, server, q->nr_missing);
}

/* True: it is done with. */
static bool inquiry_step(struct inquiry *q, const struct balancing *how, struct balancer *b,
			 uint64_t until_ms)
{
	const struct target *t = b ? BY_ID_FIND(b->targets.v, b->targets.nr, q->server) : NULL;

	if (!t || (t->is_down && !q->is_answered))
		return true;
	if (!q->is_answered)
		return false;
	while (!q->status && q->nr_pinned < q->nr) {
		size_t nr = MIN(q->nr - q->nr_pinned, PINS_AT_ONCE);

		if (monotonic_ms() >= until_ms) {
			how->node->wake(how->node);
			return false;
		}
		q->status = balancer_pin(b, how, t, q->clients + q->nr_pinned * client_size(q), nr);
		q->nr_pinned += q->status ? 0 : nr;
	}
	log_loss(q, how->node->config);
	return true;
}

bool inheritance_step(struct inheritance *in, const struct balancing *how,
		      struct balancer *balancers, size_t nr_balancers)
{
	uint64_t until_ms = monotonic_ms() + TURN_MS;

	for (struct inquiry **place = &in->inquiries, *q; (q = *place);) {
		if (!inquiry_step(q, how, BY_ID_FIND(balancers, nr_balancers, q->service),
				  until_ms)) {
			place = &q->next;
			continue;
		}
		*place = q->next;
		in->nr_pinned += q->nr_pinned;
		inquiry_free(q);
	}
	return !in->inquiries;
}

void inheritance_release(struct inheritance *in)
{
	struct inquiry *q, *next;

	LL_FOREACH_SAFE(in->inquiries, q, next)
		inquiry_free(q);
	*in = (struct inheritance){ 0 };
}
