/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the state directories of a cluster whose nodes only run cfs-migrated: keys, identity, configuration.
 *   cluster_state DIR...             one directory a node; node <i> is node<i> at 10.99.0.<i>, as tests/lab has it
 *   cluster_state --remove NODE DIR  what `cfs remove` leaves in the configuration of one of them
 *   cluster_state --serve DIR        stands for the node's cfsd, which hears from the quorum
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/identity/state_dir.h"
#include "common/by_id.h"
#include "wire/rpc/rpc.h"
#include "wire/tls/tls.h"

static int write_text(const char *dir, const char *name, const char *text)
{
	char path[8192];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	f = fopen(path, "we");
	if (!f)
		return -errno;
	fputs(text, f);
	return fclose(f) ? -errno : 0;
}

static int copy_ca(const char *from, const char *to)
{
	char path[8192], text[16384];
	size_t n;
	FILE *f;

	snprintf(path, sizeof(path), "%s/ca.crt", from);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	n = fread(text, 1, sizeof(text) - 1, f);
	fclose(f);
	text[n] = 0;
	return write_text(to, "ca.crt", text);
}

static int make_node(const char *ca, const char *dir, const struct config_node *n, const struct config *c)
{
	struct node_identity id = { .cluster_id = c->cluster_id, .id = n->id, .port = n->port };
	char tls[4096], *csr = NULL, *cert = NULL;
	int r;

	snprintf(id.cluster_name, sizeof(id.cluster_name), "%s", c->name);
	snprintf(id.name, sizeof(id.name), "%s", n->name);
	snprintf(id.host, sizeof(id.host), "%s", n->host);
	snprintf(tls, sizeof(tls), "%s/tls", dir);
	mkdir(dir, 0700);
	mkdir(tls, 0700);
	r = strcmp(ca, tls) ? copy_ca(ca, tls) : 0;
	if (!r)
		r = tls_request_create(tls, &csr);
	if (!r)
		r = tls_ca_sign(ca, csr, n->id, n->name, &cert);
	if (!r)
		r = write_text(tls, "node.crt", cert);
	if (!r)
		r = node_identity_store(dir, &id);
	if (!r)
		r = config_file_store(dir, c);
	free(csr);
	free(cert);
	return r;
}

static int remove_node(uint32_t id, const char *dir)
{
	_cleanup_config_ const struct config *old = NULL;
	int r = config_file_load(dir, &old);
	_cleanup_config_ struct config *c = r ? NULL : config_copy(old);

	if (!c)
		return r ? r : -ENOMEM;
	BY_ID_REMOVE(c->nodes, c->nr_nodes, id);
	c->version++;
	return config_file_store(dir, c);
}

static void serve_status(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx;
	(void)conn;
	(void)msg;
	rpc_reply(rq, 0, &(struct msg_status_rep){ .leader = 1, .quorum = 1 });
}

static void answer_poll(uv_timer_t *t)
{
	if (t->data)
		rpc_reply(t->data, 0, &(struct msg_config_get_rep){ 0 });
	t->data = NULL;
}

/* There is never a newer configuration, which cfsd says after a while. */
static void serve_config_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	uv_timer_t *t = ctx;

	(void)conn;
	(void)msg;
	answer_poll(t);
	t->data = rq;
	uv_timer_start(t, answer_poll, 2000, 0);
}

static int serve(const char *dir)
{
	static uv_timer_t poll;
	struct tls_identity *tls;
	struct node_identity id;
	struct rpc_self self;
	struct rpc *rpc;
	char path[4096];
	int r = node_identity_load(dir, &id);

	snprintf(path, sizeof(path), "%s/tls", dir);
	if (!r)
		r = tls_identity_load(path, &tls);
	self = (struct rpc_self){ id.cluster_id, id.id, RPC_ROLE_NODE, id.name };
	if (!r)
		r = rpc_new(uv_default_loop(), &self, tls, &rpc);
	if (!r)
		r = rpc_listen(rpc, id.host, id.port, NULL);
	if (r)
		return r;
	rpc_handle(rpc, MSG_status, serve_status, NULL);
	rpc_handle(rpc, MSG_status_direct, serve_status, NULL);
	uv_timer_init(uv_default_loop(), &poll);
	rpc_handle(rpc, MSG_config_get, serve_config_get, &poll);
	return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}

int main(int argc, char **argv)
{
	_cleanup_config_ struct config *c = config_new();
	char ca[4096];
	int r;

	if (argc == 4 && !strcmp(argv[1], "--remove"))
		return remove_node((uint32_t)atoi(argv[2]), argv[3]) ? 1 : 0;
	if (argc == 3 && !strcmp(argv[1], "--serve"))
		return serve(argv[2]) ? 1 : 0;
	if (argc < 2 || !c)
		return 2;
	c->version = 1;
	c->cluster_id = 0x6366732d74657374;
	snprintf(c->name, sizeof(c->name), "test");
	for (int i = 1; i < argc; i++) {
		struct config_node *n = config_add_node(c, (uint32_t)i);

		n->port = CLUSTER_PORT_DEFAULT;
		n->state = NODE_UP;
		snprintf(n->name, sizeof(n->name), "node%d", i);
		snprintf(n->host, sizeof(n->host), "10.99.0.%d", i);
	}
	c->next_node_id = (uint32_t)argc;
	mkdir(argv[1], 0700);
	snprintf(ca, sizeof(ca), "%s/tls", argv[1]);
	r = tls_ca_create(ca, c->name);
	for (int i = 1; i < argc && !r; i++)
		r = make_node(ca, argv[i], &c->nodes[i - 1], c);
	if (r)
		fprintf(stderr, "cluster_state: %s\n", strerror(-r));
	return r ? 1 : 0;
}
