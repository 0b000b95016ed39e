/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An rpc without TLS and without a role: its connections are up as soon as TCP has connected. */
#include "cluster/client/port_probe.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "wire/rpc/rpc.h"

enum { PROBES_MAX = 8 };

struct probe {
	struct probe *prev, *next;
	struct port_prober *prober;
	port_probe_done done;
	void *ctx;
	size_t nr, nr_waiting;
	struct dial {
		struct probe *probe;
		uint8_t state;
	} dials[PORT_PROBE_NODES_MAX][NODE_PORTS][HOSTS_MAX];
};

struct port_prober {
	struct rpc *rpc;
	struct probe *probes;
	size_t nr_probes;
};

/* DIALS: to one port at each address of a node. */
static uint8_t merge_states(const struct dial dials[HOSTS_MAX], uint8_t *failed_hosts)
{
	bool is_open = false;

	for (size_t i = 0; i < HOSTS_MAX; i++)
		is_open |= dials[i].state == PORT_OPEN;
	for (size_t i = 0; i < HOSTS_MAX && is_open; i++)
		*failed_hosts |= (uint8_t)(port_state_is_closed(dials[i].state) << i);
	return is_open ? PORT_OPEN : dials[0].state;
}

static void finish(struct probe *p)
{
	uint8_t states[PORT_PROBE_NODES_MAX * NODE_PORTS],
		failed_hosts[PORT_PROBE_NODES_MAX] = { 0 };

	for (size_t i = 0; i < p->nr * NODE_PORTS; i++)
		states[i] = merge_states(p->dials[i / NODE_PORTS][i % NODE_PORTS],
					 &failed_hosts[i / NODE_PORTS]);
	DL_DELETE(p->prober->probes, p);
	p->prober->nr_probes--;
	p->done(p->ctx, (struct wire_blob){ states, (uint32_t)p->nr * NODE_PORTS },
		(struct wire_blob){ failed_hosts, (uint32_t)p->nr });
	free(p);
}

static void count_down(struct probe *p)
{
	if (!--p->nr_waiting)
		finish(p);
}

static enum port_state state_of(int err)
{
	switch (err) {
	case 0:
		return PORT_OPEN;
	case -ETIMEDOUT:
		return PORT_SILENT;
	case -ECONNREFUSED:
	case -ECONNRESET:
	case -EPERM:
	case -EACCES:
		return PORT_REFUSED;
	case -EHOSTUNREACH:
	case -EHOSTDOWN:
	case -ENETUNREACH:
	case -ENETDOWN:
	case -EAFNOSUPPORT:
		return PORT_NO_ROUTE;
	default:
		return PORT_UNKNOWN; /* our own lack, of descriptors for instance */
	}
}

static void dial_ended(struct dial *d, int err)
{
	d->state = (uint8_t)state_of(err);
	count_down(d->probe);
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	rpc_conn_close(conn);
	dial_ended(ctx, 0);
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)conn;
	dial_ended(ctx, err);
}

static void dial_port(struct probe *p, const struct config_node *n, unsigned offset,
		      struct dial dials[HOSTS_MAX])
{
	static const struct rpc_conn_events events = { on_up, on_down };
	const struct host_list hosts = host_list_of(n->host, n->other_hosts);

	for (size_t i = 0; i < hosts.nr; i++) {
		struct rpc_conn *conn;
		int r = rpc_connect(p->prober->rpc, hosts.v[i], (uint16_t)(n->port + offset),
				    PORT_PROBE_MS, &events, &dials[i], &conn);

		dials[i].probe = p;
		if (r < 0)
			dials[i].state = (uint8_t)state_of(r);
		else
			p->nr_waiting++;
	}
}

int port_probe(struct port_prober *pp, const struct config_node *const *nodes, size_t nr,
	       port_probe_done done, void *ctx)
{
	struct probe *p;

	if (nr > PORT_PROBE_NODES_MAX)
		return -E2BIG;
	if (pp->nr_probes == PROBES_MAX)
		return -EAGAIN;
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	*p = (struct probe){ .prober = pp, .done = done, .ctx = ctx, .nr = nr };
	DL_APPEND(pp->probes, p);
	pp->nr_probes++;
	/* One more, so that dials that fail at once do not end it within the loop. */
	p->nr_waiting = 1;
	for (size_t i = 0; i < nr; i++)
		for (unsigned offset = 0; offset < NODE_PORTS; offset++)
			dial_port(p, nodes[i], offset, p->dials[i][offset]);
	count_down(p);
	return 0;
}

int port_prober_new(uv_loop_t *loop, struct port_prober **ret_prober)
{
	static const struct rpc_self nobody = { .role = RPC_ROLE_NONE, .node_name = "" };
	struct port_prober *pp = calloc(1, sizeof(*pp));
	int r = pp ? rpc_new(loop, &nobody, NULL, &pp->rpc) : -ENOMEM;

	if (r < 0)
		free(pp);
	else
		*ret_prober = pp;
	return r;
}

void port_prober_free(struct port_prober *pp)
{
	struct probe *p, *next;

	if (!pp)
		return;
	rpc_free(pp->rpc);
	DL_FOREACH_SAFE(pp->probes, p, next)
		finish(p);
	free(pp);
}

bool port_state_is_closed(uint8_t state)
{
	return state == PORT_SILENT || state == PORT_REFUSED || state == PORT_NO_ROUTE;
}

const char *port_state_text(uint8_t state)
{
	return state == PORT_SILENT ? "no answer" : state == PORT_REFUSED ? "refused" : "no route";
}

const char *port_purpose(unsigned offset)
{
	return offset == PORT_CLUSTER ? "cluster" : offset == PORT_FILES ? "files" : "migration";
}
