/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/request/await.h"

#include <unistd.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "wire/rpc/once.h"

enum { ASK_MS = 1000, PAUSE_MS = 200 };

/* Ordered: the message gives the best answer of any node. */
enum answer { NO_ANSWER, NO_QUORUM, NO_SERVER, READY };

static enum answer ask(const struct await_conf *conf, const struct config_node *node)
{
	struct once_peer peer = { node->host, (uint16_t)(node->port + PORT_CLUSTER),
				  config_key_is_known(node) ? node->key : NULL, node->other_hosts };
	_cleanup_config_ const struct config *current = NULL;
	_cleanup_free_ void *reply = NULL;
	const struct msg_status_rep *status;
	const struct config_node *server;
	const struct config_fs *fs;

	if (once_call(&peer, 1, conf->self, conf->tls, MSG_status, &(struct msg_status_req){},
		      ASK_MS, &reply) < 0)
		return NO_ANSWER;
	status = reply;
	if (!status->quorum || config_decode(status->config.p, status->config.len, &current) < 0)
		return NO_QUORUM;
	fs = config_fs_by_id(current, conf->fs);
	server = fs ? config_node_by_id(current, fs->server) : NULL;
	return server && server->state == NODE_UP ? READY : NO_SERVER;
}

const char *await_cluster(const struct await_conf *conf)
{
	static const char *const causes[] = {
		[NO_ANSWER] = "no node answers",
		[NO_QUORUM] = "it has no quorum",
		[NO_SERVER] = "the filesystem has no server that is up",
		[READY] = NULL,
	};
	const struct config *c = conf->config;
	uint64_t end_ms = monotonic_ms() + conf->seconds * UINT64_C(1000);
	enum answer best = NO_ANSWER;
	size_t first = 0;

	/* This node's own cfsd first: it is the quickest to answer. */
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].id == conf->self->node_id)
			first = i;
	for (size_t asked = 0; c->nr_nodes; asked++) {
		enum answer answer = ask(conf, &c->nodes[(first + asked) % c->nr_nodes]);

		if (answer > best)
			best = answer;
		if (best == READY || monotonic_ms() >= end_ms)
			break;
		if ((asked + 1) % c->nr_nodes == 0)
			usleep(PAUSE_MS * 1000);
	}
	return causes[best];
}
