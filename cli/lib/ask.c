/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/ask.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/learn.h"
#include "cluster/config/times.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "wire/errors.h"

static struct once_peer cli_peer(const struct config_node *n, unsigned port_offset)
{
	return (struct once_peer){ n->host, (uint16_t)(n->port + port_offset), config_key_is_known(n) ? n->key : NULL, n->other_hosts };
}

int cli_ask_node(const struct cli_node *n, const struct config_node *node, unsigned port_offset, enum msg_type type,
		 const void *req, uint32_t timeout_ms, void *ret_rep)
{
	const struct once_peer peer = cli_peer(node, port_offset);

	return once_call(&peer, 1, &n->self, n->tls, type, req, timeout_ms, ret_rep);
}

/* The nodes share the time of a question: with more of them none would have enough to be reached. */
enum { ASKED_MAX = 16 };
enum { ORDER_MS = 6000 };

/* This node first, then the voters: if the cluster works, most of those are up. */
static int ask_any(const struct cli_node *n, unsigned port_offset, bool self_too, enum msg_type type, const void *req,
		   uint32_t timeout_ms, void **ret_rep)
{
	struct once_peer peers[ASKED_MAX];
	size_t nr = 0;

	if (self_too)
		peers[nr++] = (struct once_peer){ n->id.host, (uint16_t)(n->id.port + port_offset), config_key_of(n->config, n->id.id),
						  n->id.other_hosts };
	for (int voter = 1; voter >= 0; voter--)
		for (size_t i = 0; i < n->config->nr_nodes && nr < ASKED_MAX; i++)
			if (n->config->nodes[i].id != n->id.id && n->config->nodes[i].voter == voter)
				peers[nr++] = cli_peer(&n->config->nodes[i], port_offset);
	return once_call(peers, nr, &n->self, n->tls, type, req, timeout_ms, ret_rep);
}

int cli_ask_as(const struct cli_node *n, bool self_too, enum msg_type type, const void *req, uint32_t timeout_ms,
	       void **ret_rep)
{
	return ask_any(n, PORT_CLUSTER, self_too, type, req, timeout_ms, ret_rep);
}

int cli_order(const struct cli_node *n, enum config_cmd type, const void *cmd)
{
	_cleanup_free_ void *rep = NULL;
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = config_cmd_encode(&w, type, cmd);
	if (!r)
		r = cli_ask_as(n, true, MSG_order, &(struct msg_order_req){ { w.buf, (uint32_t)w.len } }, ORDER_MS, &rep);
	wire_writer_release(&w);
	return r < 0 ? r : (int)((struct msg_order_rep *)rep)->result;
}

int cli_ask_files(const struct cli_node *n, enum msg_type type, const void *req, uint32_t timeout_ms, void **ret_rep)
{
	return ask_any(n, PORT_FILES, true, type, req, timeout_ms, ret_rep);
}

static int ask_config_once(const struct cli_node *n, uint32_t timeout_ms, const struct config **slot, uint32_t *ret_leader)
{
	_cleanup_free_ void *p = NULL;
	int r = cli_ask_as(n, true, MSG_status, &(struct msg_status_req){}, timeout_ms, &p);
	const struct msg_status_rep *rep = p;

	if (!r)
		r = config_decode(rep->config.p, rep->config.len, slot);
	if (!r)
		cli_learn(n, *slot);
	if (!r && ret_leader)
		*ret_leader = rep->leader;
	return r < 0 ? r : rep->quorum != 0;
}

/* A healthy cluster has no leader for a moment while the lead is passed on. */
int cli_ask_config(const struct cli_node *n, uint32_t timeout_ms, const struct config **slot, uint32_t *ret_leader)
{
	enum { PAUSE_MS = 20 };
	const uint64_t end = uv_hrtime() + TIME_NEW_LEADER_MS * UINT64_C(1000000);
	int r;

	while (!(r = ask_config_once(n, timeout_ms, slot, ret_leader)) && uv_hrtime() < end)
		uv_sleep(PAUSE_MS);
	return r;
}

int cli_refresh(struct cli_node *n, uint32_t timeout_ms)
{
	int r = cli_ask_config(n, timeout_ms, &n->config, NULL);

	return r < 0 ? r : r ? 0 : -EHOSTUNREACH;
}

int cli_connect(const char *verb, struct cli_node *n, uint32_t timeout_ms)
{
	int r = cli_node_load(verb, n);

	if (r < 0)
		return r;
	r = cli_refresh(n, timeout_ms);
	if (r < 0)
		cli_explain(verb, n, r);
	return r;
}

void cli_explain(const char *verb, const struct cli_node *n, int err)
{
	switch (err) {
	case -ECONNREFUSED:
	case -ETIMEDOUT:
	case -ENETUNREACH:
		if (cli_node_tell_wait(verb, n))
			break;
		print_error("cfs %s: cfsd does not answer on this machine (node %s)%s: %s. Start cfsd\n", verb, n->id.name,
			n->config->nr_nodes > 1 ? ", nor on any other node of the cluster" : "", strerror(-err));
		break;
	case -EHOSTUNREACH:
		if (cli_node_tell_wait(verb, n))
			break;
		print_error("cfs %s: cluster %s has no quorum now, or none of its nodes can be reached: see cfs status\n", verb,
			n->id.cluster_name);
		break;
	case -EKEYREVOKED:
		print_error("cfs %s: this node (%s, %u) was removed from cluster %s: to use the "
			    "machine again, unmount CFS, stop cfsd, empty %s and run cfs up TOKEN\n",
			verb, n->id.name, n->id.id, n->id.cluster_name, n->state_dir);
		break;
	case -EPROTONOSUPPORT:
		print_error("cfs %s: cfsd is of another version than this command, which supports cluster levels %u to %u: "
			    "install the same version of both\n", verb, LEVEL_FIRST, LEVEL_NEWEST);
		break;
	case -EKEYREJECTED:
		print_error("cfs %s: the certificate in %s/tls is not accepted: %s. If this node's key was replaced, an older copy of that directory "
			    "is useless: see cfs-key(1)\n", verb, n->state_dir, strerror(-err));
		break;
	case -EACCES:
		print_error("cfs %s: the cfsd at the addresses of cluster %s belongs to another cluster\n", verb, n->id.cluster_name);
		break;
	case -EPROTO:
	case -EBADMSG:
		print_error("cfs %s: the service at the addresses of cluster %s is not cfsd\n", verb, n->id.cluster_name);
		break;
	case -ESHUTDOWN:
	case -ECONNRESET:
		print_error("cfs %s: cfsd stopped before it answered: try again\n", verb);
		break;
	default:
		print_error("cfs %s: cluster %s refuses the request: %s\n", verb, n->id.cluster_name, wire_error_text(err));
	}
}
