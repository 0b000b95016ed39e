/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/request/await.h"

#include <errno.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "fs/inode/inode.h"
#include "wire/rpc/once.h"
#include "wire/snapshot.h"

enum { ASK_MS = 1000, LOOKUP_MS = 5000, PAUSE_MS = 200 };

/* Ordered: the message gives the best answer of any node. */
enum answer { NO_ANSWER, NO_QUORUM, NO_SERVER, READY };

static struct once_peer peer_of(const struct config_node *node, unsigned port_offset)
{
	return (struct once_peer){ node->host, (uint16_t)(node->port + port_offset),
				   config_key_is_known(node) ? node->key : NULL,
				   node->other_hosts };
}

/* With READY, *RET_CONFIG is the configuration that names the server. */
static enum answer ask(const struct await_conf *conf, const struct config_node *node,
		       const struct config **ret_config)
{
	const struct once_peer peer = peer_of(node, PORT_CLUSTER);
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
	if (!server || server->state != NODE_UP)
		return NO_SERVER;
	*ret_config = TAKE_PTR(current);
	return READY;
}

static enum answer await_server(const struct await_conf *conf, uint64_t end_ms,
				const struct config **ret_config)
{
	const struct config *c = conf->config;
	enum answer best = NO_ANSWER;
	size_t first = 0;

	/* This node's own cfsd first: it is the quickest to answer. */
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].id == conf->self->node_id)
			first = i;
	for (size_t asked = 0; c->nr_nodes; asked++) {
		enum answer answer = ask(conf, &c->nodes[(first + asked) % c->nr_nodes],
					 ret_config);

		if (answer > best)
			best = answer;
		if (best == READY || monotonic_ms() >= end_ms)
			break;
		if ((asked + 1) % c->nr_nodes == 0)
			usleep(PAUSE_MS * 1000);
	}
	return best;
}

const char *await_cluster(const struct await_conf *conf)
{
	static const char *const causes[] = {
		[NO_ANSWER] = "no node answers",
		[NO_QUORUM] = "it has no quorum",
		[NO_SERVER] = "the filesystem has no server that is up",
		[READY] = NULL,
	};
	_cleanup_config_ const struct config *current = NULL;

	return causes[await_server(conf, monotonic_ms() + conf->seconds * UINT64_C(1000),
				   &current)];
}

static int ask_for_snapshot(const struct await_conf *conf, uint64_t end_ms, const char *name,
			    uint32_t *ret_id)
{
	const struct msg_snapshot_dirs_req req = { .h.fs = conf->fs,
						   .ino = INODE_ROOT,
						   .entry = name };
	_cleanup_config_ const struct config *c = NULL;
	_cleanup_free_ void *reply = NULL;
	struct wire_snapshot_dir dir;
	struct once_peer primary;
	struct wire_reader rd;
	int r;

	if (await_server(conf, end_ms, &c) != READY)
		return -EHOSTUNREACH;
	if (c->level < SNAPSHOT_LEVEL)
		return -ENOENT;
	primary = peer_of(config_node_by_id(c, config_fs_by_id(c, conf->fs)->server), PORT_FILES);
	r = once_call(&primary, 1, conf->self, conf->tls, MSG_snapshot_dirs, &req, LOOKUP_MS,
		      &reply);
	if (r < 0)
		return r;
	rd = wire_reader_of(&((const struct msg_snapshot_dirs_rep *)reply)->dirs);
	if (wire_get_snapshot_dir(&rd, &dir) < 0)
		return -ENOENT;
	*ret_id = dir.id;
	return 0;
}

int await_snapshot(const struct await_conf *conf, const char *name, uint32_t *ret_id)
{
	const uint64_t end_ms = monotonic_ms() + conf->seconds * UINT64_C(1000);

	for (;; usleep(PAUSE_MS * 1000)) {
		int r = ask_for_snapshot(conf, end_ms, name, ret_id);

		if (!r || r == -ENOENT || monotonic_ms() >= end_ms)
			return r;
	}
}
