/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * many_mounts COUNT: runs that many mount sessions of the root filesystem on a node of the lab.
 * Each has the real mount's client and its own TLS connection, but no kernel mount.
 *
 * It prints "open at NODE" whenever all sessions are open. On SIGUSR1 each session creates a file
 * in the root directory and then caches that directory's attributes; "round N" follows. It prints
 * "revoked N" when each session has had to return that cache.
 *
 * One process cannot do the handshakes of thousands of machines in time. So when the server goes,
 * all clients stop, and resume their sessions a few at a time.
 */
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/client/confwatch.h"
#include "cluster/identity/state_dir.h"
#include "common/process/daemon.h"
#include "common/input.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "fuse/session/client.h"
#include "wire/tls/tls.h"

enum { ROOT_FS = 1, COUNT_MAX = 20000, CONNECTING_MAX = 64, PACE_MS = 10 };

struct session {
	struct client_op op; /* first */
	struct client *client;
	struct core_slot slots[CORE_SLOTS_MAX];
	struct msg_mknod_req mknod;
	struct msg_getattr_req getattr;
	char name[64];
};

static struct node_identity self;
static struct confwatch *watch;
static struct session *sessions;
static uint64_t count;
static bool is_reopening, has_lost_server;
static unsigned nr_started, nr_open, nr_pending, nr_revoked, nr_rounds;

static void must(int status, const char *what)
{
	if (status < 0)
		errx(1, "%s: %s", what, strerror(-status));
}

/* ---- rounds ---- */

static void submit(struct session *s, struct client_op op)
{
	s->op = op;
	nr_pending++;
	client_submit(s->client, &s->op);
}

static void cached(struct client_op *op, int status, const void *rep)
{
	must(status, "getattr");
	if (!((const struct msg_getattr_rep *)rep)->tokens)
		submit((struct session *)op,
		       (struct client_op){ .type = op->type, .req = op->req, .done = cached });
	if (!--nr_pending)
		printf("round %u\n", nr_rounds);
}

static void created(struct client_op *op, int status, const void *rep)
{
	(void)op, (void)rep;
	must(status, "mknod");
	if (--nr_pending)
		return;
	nr_revoked = 0;
	for (struct session *s = sessions; s < sessions + count; s++) {
		s->getattr.ino = INODE_ROOT;
		submit(s, (struct client_op){
				  .type = MSG_getattr, .req = &s->getattr, .done = cached });
	}
}

static void start_round(uv_signal_t *handle, int signo)
{
	(void)handle, (void)signo;
	nr_rounds++;
	for (struct session *s = sessions; s < sessions + count; s++) {
		snprintf(s->name, sizeof(s->name), "round%u-%u-%td", nr_rounds, self.id,
			 s - sessions);
		s->mknod = (struct msg_mknod_req){ .parent = INODE_ROOT,
						   .entry = s->name,
						   .mode = S_IFREG | 0644 };
		submit(s,
		       (struct client_op){ .type = MSG_mknod, .req = &s->mknod, .done = created });
	}
}

/* ---- the server's messages ---- */

static void on_recall(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx, (void)conn, (void)msg;
	rpc_reply(rq, 0, NULL);
}

static void on_revoke(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	if (!nr_pending && ++nr_revoked == count)
		printf("revoked %u\n", nr_rounds);
	on_recall(ctx, conn, rq, msg);
}

static void on_session_lost(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx, (void)rq, (void)msg;
	is_reopening = true;
	for (const struct session *s = sessions; s < sessions + nr_started; s++)
		if (client_uses(s->client, conn))
			client_reopen(s->client);
	is_reopening = false;
}

/* ---- the clients' events ---- */

static void opened(struct fstree *t, const struct msg_session_open_rep *rep)
{
	const struct config *c = confwatch_config(watch);

	(void)t, (void)rep;
	if (++nr_open == count)
		printf("open at %s\n",
		       config_node_by_id(c, config_fs_by_id(c, ROOT_FS)->server)->name);
}

static void lost(struct fstree *t)
{
	(void)t;
	nr_open--;
	has_lost_server |= !is_reopening && !nr_pending;
}

static void holds(struct fstree *t, struct wire_writer *opens, struct wire_writer *locks)
{
	(void)t, (void)opens, (void)locks;
}

static int sending(struct fstree *t, struct client_op *op)
{
	(void)t, (void)op;
	return 0;
}

static uint64_t not_ready(struct fstree *t)
{
	(void)t;
	return 0;
}

static void config_changed(void *ctx)
{
	(void)ctx;
	for (const struct session *s = sessions; s < sessions + nr_started && !has_lost_server; s++)
		client_follow_config(s->client);
}

static void pace_clients(uv_timer_t *timer)
{
	struct client_conf *conf = timer->data;

	while (has_lost_server && nr_started) {
		client_lose_fs(sessions[--nr_started].client);
		client_free(sessions[nr_started].client);
	}
	has_lost_server = false;
	for (; nr_started < count && nr_started < nr_open + CONNECTING_MAX; nr_started++) {
		conf->session = (uint64_t)self.id << 32 | nr_started;
		conf->slots = sessions[nr_started].slots;
		must(client_new(conf, &sessions[nr_started].client), "client");
	}
}

static struct rpc *join_cluster(uv_loop_t *loop)
{
	struct confwatch_conf conf = { .loop = loop, .changed = config_changed };
	const struct config *config = NULL;
	struct tls_identity *tls;

	must(node_identity_load(STATE_DIR_DEFAULT, &self), "the node's identity");
	must(tls_identity_load(STATE_DIR_DEFAULT "/tls", &tls), "the node's key");
	must(config_file_load(STATE_DIR_DEFAULT, &config), "the configuration");
	must(rpc_new(loop,
		     &(struct rpc_self){ self.cluster_id, self.id, RPC_ROLE_CLIENT, self.name },
		     tls, &conf.rpc),
	     "rpc");
	conf.own_node = self.id;
	must(confwatch_new(&conf, config, &watch), "confwatch");
	rpc_handle(conf.rpc, MSG_revoke, on_revoke, NULL);
	rpc_handle(conf.rpc, MSG_recall, on_recall, NULL);
	rpc_handle(conf.rpc, MSG_session_lost, on_session_lost, NULL);
	return conf.rpc;
}

int main(int argc, char **argv)
{
	static const struct client_events events = { opened, lost, holds, sending, not_ready };
	struct client_conf conf = { .loop = uv_default_loop(),
				    .mount_name = "one of many",
				    .fs = ROOT_FS,
				    .events = &events };
	uv_timer_t pace = { .data = &conf };
	uv_signal_t usr1;

	if (argc != 2 || input_number(input_of(argv[1]), 1, COUNT_MAX, &count) < 0)
		errx(2, "usage: many_mounts COUNT");
	sessions = calloc(count, sizeof(*sessions));
	if (!sessions)
		err(1, "sessions");
	setlinebuf(stdout);
	log_set_level(LOG_LEVEL_WARN);
	daemon_raise_file_limit();
	conf.rpc = join_cluster(conf.loop);
	conf.watch = watch;
	conf.node_id = self.id;
	uv_timer_init(conf.loop, &pace);
	uv_timer_start(&pace, pace_clients, 0, PACE_MS);
	uv_signal_init(conf.loop, &usr1);
	uv_signal_start(&usr1, start_round, SIGUSR1);
	return uv_run(conf.loop, UV_RUN_DEFAULT);
}
