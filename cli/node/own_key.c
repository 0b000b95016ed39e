/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/node/own_key.h"

#include <errno.h>

#include "cli/lib/ask.h"
#include "cluster/config/config_keys.h"
#include "common/cleanup.h"
#include "common/file_tree.h"

enum { ASK_MS = 3000 };

static int ask_voters(const struct cli_node *n, const char *csr, void **ret_rep)
{
	const struct msg_key_certify_req req = { { csr, (uint32_t)strlen(csr) } };
	const struct config *c = n->config;
	int r = -ENOKEY;

	for (size_t i = 0; r < 0 && i < c->nr_nodes; i++)
		if (c->nodes[i].voter && c->nodes[i].state == NODE_UP)
			r = cli_ask_node(n, &c->nodes[i], PORT_CLUSTER, MSG_key_certify, &req,
					 ASK_MS, ret_rep);
	return r;
}

static int replace(const struct cli_node *n, const char *dir, const struct tls_summary *own)
{
	struct tls_new_key *key = tls_new_key_new();
	_cleanup_free_ void *reply = NULL;
	int r = key ? ask_voters(n, tls_new_key_request(key), &reply) : -ENOMEM;
	const struct msg_key_certify_rep *rep = reply;

	if (!r)
		r = tls_new_key_install(key, dir, rep->cert, rep->ca_cert,
					config_ca(n->config, own));
	tls_new_key_free(key);
	return r;
}

static int record(const struct cli_node *n, const char *dir, const struct tls_summary *own)
{
	const struct cmd_key_record cmd = config_key_record(n->config, n->id.id, own);

	return tls_copies_update(dir) ?: cli_order(n, CMD_key_record, &cmd);
}

int own_key_step(const struct cli_node *n)
{
	_cleanup_free_ char *dir = file_join(n->state_dir, "tls");
	struct tls_summary own;
	int r = dir ? tls_summary_load(dir, &own) : -ENOMEM;

	if (r < 0)
		return r;
	switch (config_key_step(n->config, n->id.id, &own)) {
	case KEY_STEP_REPLACE:
		return replace(n, dir, &own);
	case KEY_STEP_RECORD:
		return record(n, dir, &own);
	default:
		return 0;
	}
}
