/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cluster level in the cluster thread: it shields old voters, and answers version_get. */
#include <errno.h>
#include <stdlib.h>

#include "cluster/local/old_programs.h"
#include "cluster/member/internal.h"
#include "common/worker.h"

unsigned level_of_command(const void *cmd, size_t len)
{
	struct cmd_level_raise raise;

	return config_cmd_decode(cmd, len, CMD_level_raise, &raise) < 0 ? 0 : raise.level;
}

/*
 * A voter of LEVEL_FIRST skips a command that it does not know, and then differs from the others
 * for ever. The gate closes only when the raise is applied, which is after its replication. So the
 * leader stops sending to an old voter as soon as the raise is in its log.
 */
bool level_may_replicate_to(const struct cluster *cl, const struct rpc_conn *conn)
{
	unsigned supported = rpc_conn_peer(conn)->level;

	if (supported >= LEVEL_NEWEST || !raft_core_is_leader(cl->core))
		return true;
	/* The core counts an entry as applied a moment before cl->applied has it. */
	for (uint64_t i = raft_core_last(cl->core); i > cl->applied->version; i--) {
		struct raft_core_entry e = raft_core_entry(cl->core, i);

		if (e.type == RAFT_CORE_COMMAND && level_of_command(e.data, e.len) > supported)
			return false;
	}
	return cl->applied->level <= supported;
}

/* ---- version_get ---- */

struct search {
	struct cluster *cl;
	struct rpc_req *rq;
	unsigned wanted;
	struct wire_writer found;
	int status;
};

static void reply(struct cluster *cl, struct rpc_req *rq, int status, struct wire_blob programs)
{
	struct msg_version_get_rep rep = { .version = PACKAGE_VERSION,
					   .level = LEVEL_NEWEST,
					   .cluster_level = (uint16_t)cl->config->level,
					   .programs = programs };

	rpc_reply(rq, status, &rep);
}

/* Mounts stay connected to the voters, so this finds those of machines that run no cfsd. */
static void note_peer(void *ctx, const struct rpc_peer *peer)
{
	struct search *s = ctx;
	struct old_program p = { .node = peer->node_id, .level = (uint16_t)peer->level };

	if (peer->level < s->wanted && peer->role == RPC_ROLE_CLIENT)
		old_program_put(&s->found, &p);
}

static void finish_search(void *arg)
{
	struct search *s = arg;

	reply(s->cl, s->rq, s->status ? s->status : s->found.err,
	      (struct wire_blob){ s->found.buf, (uint32_t)s->found.len });
	wire_writer_release(&s->found);
	free(s);
}

/* On the worker. */
static void search_processes(void *arg)
{
	struct search *s = arg;

	s->status = old_programs_find(s->cl->id.id, s->wanted, &s->found);
	worker_back_surely(s->cl->worker, finish_search, s);
}

static void serve_version_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_version_get_req *req = msg;
	struct search *s = req->wanted ? malloc(sizeof(*s)) : NULL;
	struct cluster *cl = ctx;

	(void)conn;
	if (!s) {
		reply(cl, rq, req->wanted ? -ENOMEM : 0, (struct wire_blob){ 0 });
		return;
	}
	*s = (struct search){ .cl = cl, .rq = rq, .wanted = req->wanted };
	rpc_each_peer(cl->rpc, note_peer, s);
	if (worker_do(cl->worker, search_processes, s) < 0) {
		s->status = -ENOMEM;
		finish_search(s);
	}
}

void level_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_version_get, serve_version_get, cl);
}
