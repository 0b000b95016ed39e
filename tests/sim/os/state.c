/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node's state directory as `cfs init` and `cfs join` would have left it. Certificates and joining are not simulated. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/member/internal.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

static void must(int r)
{
	assert(r >= 0);
	(void)r;
}

/* All nodes vote from the beginning. */
static void write_log(const char *dir, const struct config *c)
{
	struct raft_job *job = raft_job_new();
	uint32_t voters[SIM_NODES];
	struct raft_store *st;
	struct wire_writer w;
	char path[128];
	void *buf;
	size_t len;

	for (size_t i = 0; i < SIM_NODES; i++)
		voters[i] = c->nodes[i].id;
	must(raft_core_bootstrap(voters, SIM_NODES, &buf, &len));
	must(raft_job_entry(job, 1, &(struct raft_core_entry){ 1, RAFT_CORE_CHANGE, buf, (uint32_t)len }));
	must(config_encode(c, &buf, &len));
	wire_writer_init(&w);
	must(config_cmd_encode(&w, CMD_bootstrap, &(struct cmd_bootstrap){ { buf, (uint32_t)len } }));
	must(raft_job_entry(job, 2, &(struct raft_core_entry){ 1, RAFT_CORE_COMMAND, w.buf, (uint32_t)w.len }));
	raft_job_hard_state(job, 1, 0);
	snprintf(path, sizeof(path), "%s/cluster", dir);
	must(raft_store_open(path, &st));
	must(raft_store_write_now(st, job));
	raft_store_close(st);
}

void state_install(const char *dir, uint32_t node, const struct config *c)
{
	const struct config_node *n = config_node_by_id(c, node);
	struct node_identity id = { .cluster_id = c->cluster_id, .id = node, .port = n->port, .level = c->level };

	strcpy(id.cluster_name, c->name);
	strcpy(id.name, n->name);
	strcpy(id.host, n->host);
	node_identity_set_voters(&id, c);
	write_log(dir, c);
	must(config_file_store(dir, c));
	must(node_identity_store(dir, &id));
}

int __wrap_tls_identity_load(const char *dir, struct tls_identity **ret_t)
{
	(void)dir;
	*ret_t = NULL;
	return 0;
}

/* ---- in the place of cluster/member/join.c ---- */

int join_load(struct cluster *cl)
{
	(void)cl;
	return 0;
}

void join_serve(struct cluster *cl)
{
	(void)cl;
}

void join_tick(struct cluster *cl, uint64_t now)
{
	(void)cl, (void)now;
}

/* ---- in the place of cluster/member/port_probe_io.c, which needs join.c ---- */

void port_probe_serve(struct cluster *cl)
{
	(void)cl;
}
