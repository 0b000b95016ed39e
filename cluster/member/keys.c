/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Replaces this node's key, and on a voter the CA, when the configuration says that it is due.
 * Cluster thread; the worker reads and writes the files.
 *
 * Each step begins with a new look at the files, and depends only on them and the configuration.
 * So a step that fails, or is cut short by a crash, is simply taken again.
 */
#include "cluster/member/keys.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/member/internal.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/worker.h"
#include "wire/errors.h"

enum {
	RETRY_MS = 500,
	ASK_MS = 3000,
	TURN_MS = 3000, /* the longest wait for each node whose turn comes first */
	REQUEST_MAX = 16 << 10,
};

struct chore {
	struct cluster *cl;
	const struct config *config;
	const char *what; /* for the log */
	int (*work)(struct chore *c); /* on the worker */
	void (*done)(struct chore *c); /* after a success; may be NULL */
	int status;
	struct tls_summary own; /* before the work, and then after it */
	struct tls_new_key *key;
	char *cert, *ca_cert;
	uint8_t new_ca[32];
};

/* Ends the step that is under way. */
static void step_over(struct cluster *cl, const char *what, int status)
{
	struct key_keeper *k = &cl->keys;
	bool is_passing = status == -ECANCELED || status == -ESHUTDOWN || status == -ENOKEY ||
			  status == -EHOSTUNREACH || status == -ESTALE || status == -EAGAIN ||
			  status == -ECONNRESET;

	if (status < 0 && !is_passing && status != k->logged) {
		log_warn("keys", "cannot %s: %s; trying again", what, wire_error_text(status));
		k->logged = status;
	}
	k->is_busy = false;
	k->next_ms = status < 0 ? cluster_now_ms() + RETRY_MS : 0;
	pace_tick_soon(cl);
}

static void chore_end(void *arg)
{
	struct chore *c = arg;

	if (!c->status)
		c->cl->keys.own = c->own;
	step_over(c->cl, c->what, c->status);
	if (!c->status && c->done)
		c->done(c);
	config_unref(c->config);
	tls_new_key_free(c->key);
	free(c->cert);
	free(c->ca_cert);
	free(c);
}

/* On the worker. */
static void chore_run(void *arg)
{
	struct chore *c = arg;
	struct cluster *cl = c->cl;

	c->status = c->work(c)				 ?:
			    tls_identity_reload(cl->tls) ?:
							   tls_summary_load(cl->tls_dir, &c->own);
	cluster_bring_back(cl, chore_end, c);
}

static void chore_start(struct chore *c, int status)
{
	c->status = status ?: worker_do(c->cl->worker, chore_run, c);
	if (c->status < 0)
		chore_end(c);
}

static struct chore *chore_new(struct cluster *cl, const char *what, int (*work)(struct chore *c),
			       void (*done)(struct chore *c))
{
	struct chore *c = malloc(sizeof(*c));

	if (!c)
		return NULL;
	*c = (struct chore){ cl, config_ref(cl->config), what, work, done, .own = cl->keys.own };
	cl->keys.is_busy = true;
	return c;
}

/* ---- a look at the files ---- */

static int tidy_up(struct chore *c)
{
	const char *dir = c->cl->tls_dir;

	return tls_candidate_settle(dir, c->config->ca_serial, c->config->ca) ?:
		       tls_copies_update(dir);
}

static void looked(struct chore *c)
{
	c->cl->keys.has_looked = true;
}

static void look(struct cluster *cl)
{
	struct chore *c = chore_new(cl, "update the files in the directory tls", tidy_up, looked);

	if (c)
		chore_start(c, 0);
}

/* ---- the node's key ---- */

static int install(struct chore *c)
{
	return tls_new_key_install(c->key, c->cl->tls_dir,
				   (struct wire_blob){ c->cert, (uint32_t)strlen(c->cert) },
				   (struct wire_blob){ c->ca_cert, (uint32_t)strlen(c->ca_cert) },
				   config_ca(c->config, &c->own));
}

static int certify_and_install(struct chore *c)
{
	const struct config_node *self = config_node_by_id(c->config, c->cl->id.id);
	int r = tls_ca_issue(c->cl->tls_dir, tls_new_key_request(c->key), self->id, self->name,
			     &c->cert, &c->ca_cert);

	return r ?: install(c);
}

static void certified(void *ctx, int status, const void *msg)
{
	const struct msg_key_certify_rep *rep = msg;
	struct chore *c = ctx;

	if (!status) {
		c->cert = strndup(rep->cert.p, rep->cert.len);
		c->ca_cert = strndup(rep->ca_cert.p, rep->ca_cert.len);
		status = c->cert && c->ca_cert ? 0 : -ENOMEM;
	}
	chore_start(c, status);
}

struct rpc_conn *keys_next_voter(struct cluster *cl)
{
	const struct config *c = cl->config;

	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[cl->keys.asked++ % c->nr_nodes];
		struct rpc_conn *conn = n->voter ? link_conn(cl, n->id) : NULL;

		if (conn)
			return conn;
	}
	return NULL;
}

static int ask_for_certificate(struct chore *c)
{
	const char *csr = tls_new_key_request(c->key);
	const struct msg_key_certify_req req = { { csr, (uint32_t)strlen(csr) } };
	struct rpc_conn *voter = keys_next_voter(c->cl);

	return voter ? rpc_call(voter, MSG_key_certify, &req, ASK_MS, certified, c) : -EHOSTUNREACH;
}

static void replace_key(struct cluster *cl)
{
	const bool can_certify = keys_can_certify(cl);
	struct chore *c = chore_new(cl, "replace this node's key",
				    can_certify ? certify_and_install : install, NULL);
	int r;

	if (!c)
		return;
	c->key = tls_new_key_new();
	r = !c->key ? -ENOMEM : can_certify ? 0 : ask_for_certificate(c);
	if (r < 0 || can_certify)
		chore_start(c, r);
}

static void key_recorded(void *cl, int status, uint32_t result)
{
	(void)result;
	step_over(cl, "record this node's new key", status);
}

static void record_key(struct cluster *cl)
{
	const struct cmd_key_record cmd = config_key_record(cl->config, cl->id.id, &cl->keys.own);

	cl->keys.is_busy = true;
	propose_cmd(cl, CMD_key_record, &cmd, key_recorded, cl);
}

/* ---- the CA ---- */

static int make_candidate(struct chore *c)
{
	return tls_candidate_create(c->cl->tls_dir, c->config->ca_serial + 1, c->config->name,
				    c->new_ca);
}

static void ca_recorded(void *cl, int status, uint32_t result)
{
	(void)result;
	step_over(cl, "record the new CA", status);
}

static void record_ca(struct chore *c)
{
	const struct cmd_ca_record cmd = { .serial = c->config->ca_serial + 1,
					   .former = { config_ca(c->config, &c->own), 32 },
					   .ca = { c->new_ca, 32 } };

	/* The worker's last results arrive after the cluster thread has stopped. */
	if (!c->cl->on_tick)
		return;
	c->cl->keys.is_busy = true;
	propose_cmd(c->cl, CMD_ca_record, &cmd, ca_recorded, c->cl);
}

static void replace_ca(struct cluster *cl)
{
	struct chore *c = chore_new(cl, "make a new CA", make_candidate, record_ca);

	if (c)
		chore_start(c, 0);
}

/* ---- what is due ---- */

bool keys_can_certify(const struct cluster *cl)
{
	return config_ca_key_is_held(cl->config, &cl->keys.own);
}

/* A former CA's key will do, in case the only voter that had the present one is lost. */
static bool should_replace_ca(const struct cluster *cl)
{
	return cl->config->ca_state && cl->keys.own.has_ca_key &&
	       cluster_votes_by_configuration(cl);
}

static void take_step(struct cluster *cl, enum key_step step, uint64_t waited_ms)
{
	if (step == KEY_STEP_RECORD)
		record_key(cl);
	else if (should_replace_ca(cl) && (raft_core_is_leader(cl->core) || waited_ms >= TURN_MS))
		replace_ca(cl);
	else if (step == KEY_STEP_REPLACE && !cl->config->ca_state &&
		 waited_ms >= (uint64_t)config_key_turn(cl->config, cl->id.id) * TURN_MS)
		replace_key(cl);
}

void keys_tick(struct cluster *cl, uint64_t now)
{
	struct key_keeper *k = &cl->keys;
	const enum key_step step = config_key_step(cl->config, cl->id.id, &k->own);
	const bool is_due = step != KEY_STEP_NONE || should_replace_ca(cl);
	/* This node may have made the CA. Or it is refused, because the cfs command made its key.
	 */
	const bool is_unsure = (cluster_votes_by_configuration(cl) && !keys_can_certify(cl)) ||
			       (cl->is_direct && !cluster_has_quorum(cl));

	k->due_ms = is_due ? k->due_ms ?: now : 0;
	if (is_due)
		pace_need_voters(cl);
	if (cl->config->level < CONFIG_KEYS_LEVEL || k->is_busy || now < k->next_ms)
		return;
	if (!k->has_looked) {
		if (is_due || is_unsure)
			look(cl);
		return;
	}
	k->has_looked = false;
	k->next_ms = now + RETRY_MS;
	if (is_due && cluster_has_quorum(cl))
		take_step(cl, step, now - k->due_ms);
}

/* ---- certificates for other nodes ---- */

struct certifying {
	struct cluster *cl;
	struct rpc_req *rq;
	uint32_t node;
	char name[CONFIG_NAME_MAX];
	int status;
	char *cert, *ca_cert;
	char csr[];
};

static void answer(void *arg)
{
	_cleanup_free_ struct certifying *c = arg;
	struct msg_key_certify_rep rep = { 0 };

	if (!c->status)
		rep = (struct msg_key_certify_rep){ { c->cert, (uint32_t)strlen(c->cert) },
						    { c->ca_cert, (uint32_t)strlen(c->ca_cert) } };
	rpc_reply(c->rq, c->status, &rep);
	free(c->cert);
	free(c->ca_cert);
}

/* On the worker. */
static void certify(void *arg)
{
	struct certifying *c = arg;

	c->status = tls_ca_issue(c->cl->tls_dir, c->csr, c->node, c->name, &c->cert, &c->ca_cert);
	cluster_bring_back(c->cl, answer, c);
}

static void serve_certify(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct wire_blob *csr = &((const struct msg_key_certify_req *)msg)->csr;
	struct cluster *cl = ctx;
	const struct config_node *n = config_node_by_id(cl->config, rpc_conn_peer(conn)->node_id);
	struct certifying *c;

	if (!n || !csr->len || csr->len > REQUEST_MAX) {
		rpc_reply(rq, -EINVAL, NULL);
		return;
	}
	c = keys_can_certify(cl) ? calloc(1, sizeof(*c) + csr->len + 1) : NULL;
	if (!c) {
		rpc_reply(rq, keys_can_certify(cl) ? -ENOMEM : -ENOKEY, NULL);
		return;
	}
	*c = (struct certifying){ .cl = cl, .rq = rq, .node = n->id };
	memcpy(c->name, n->name, sizeof(c->name));
	memcpy(c->csr, csr->p, csr->len);
	if (worker_do(cl->worker, certify, c) < 0) {
		c->status = -ENOMEM;
		answer(c);
	}
}

int keys_load(struct cluster *cl)
{
	tls_identity_reload_manually(cl->tls);
	return tls_summary_load(cl->tls_dir, &cl->keys.own);
}

void keys_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_key_certify, serve_certify, cl);
}
