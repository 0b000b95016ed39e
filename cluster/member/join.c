/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Taking nodes in: tokens, joins, the CA's key. Cluster thread; what reads or writes files is done by the worker.
 *
 *   join (any node) -> has the CA's key? no: join_forward to one that has
 *                   -> node_join with the hashes of token and key into the log -> id -> sign -> certificate, configuration
 */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cluster/config/address.h"
#include "cluster/config/node_name.h"
#include "cluster/member/internal.h"
#include "cluster/identity/token.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/worker.h"
#include "wire/errors.h"
#include "wire/level_version.h"

enum { PEM_MAX = 64 << 10, CSR_MAX = 16 << 10, FORWARD_MS = 5000, CA_KEY_RETRY_MS = 1000 };
/* More joins at once would only delay the proposals of failovers. */
enum { JOINING_MAX = 8 };
/* How often the leader notes the cluster's clock while a token is good: so much longer it may be, if all nodes restart. */
enum { CLOCK_NOTE_S = 60 };

/* ---- the cluster's clock ---- */

/* Counted on from the newest value heard, by this node's monotonic clock. */
static uint64_t clock_now(struct cluster *cl)
{
	uint64_t now = cluster_now_ms(), s = cl->clock_s + (now - cl->clock_ms) / 1000;

	if (cl->clock_ms && cl->config->clock <= s)
		return s;
	cl->clock_s = cl->config->clock;
	cl->clock_ms = now;
	return cl->clock_s;
}

static void clock_noted(void *ctx, int status, uint32_t result)
{
	(void)status;
	(void)result;
	((struct cluster *)ctx)->clock_proposed = false;
}

static void note_clock(struct cluster *cl)
{
	struct cmd_clock cmd = { clock_now(cl) };
	bool is_needed = false;

	for (size_t i = 0; i < cl->config->nr_tokens; i++)
		is_needed |= cl->config->tokens[i].expires > cl->config->clock;
	if (!is_needed || cl->clock_proposed || !raft_core_is_leader(cl->core) ||
	    cmd.now < cl->config->clock + CLOCK_NOTE_S)
		return;
	cl->clock_proposed = true;
	propose_cmd(cl, CMD_clock, &cmd, clock_noted, cl);
}

/* ---- joining ---- */

struct joining {
	struct cluster *cl;
	struct rpc_req *rq;
	bool forwarded; /* the reply is join_forward's */
	char *csr;
	char node_name[CONFIG_NAME_MAX];
	uint32_t id;
	/* the worker's */
	int status;
	char *ca, *cert;
};

static void joining_free(struct joining *j)
{
	j->cl->nr_joining--;
	free(j->csr);
	free(j->ca);
	free(j->cert);
	free(j);
}

static void refuse(struct rpc_req *rq, const char *name, int status)
{
	const char *why = status == -EKEYEXPIRED ? "its token is used up, revoked or expired" :
			  status == -EEXIST ? "another node has that name" : wire_error_text(status);

	if (status != -EAGAIN)
		log_warn("join", "the request of %s to join is refused: %s", name, why);
	rpc_reply(rq, status, NULL);
}

/* The node is in the configuration: its certificate, and what it needs to find us. */
static int take_in(struct joining *j)
{
	struct cluster *cl = j->cl;
	_cleanup_free_ void *conf = NULL;
	size_t len;
	int r = config_encode(cl->config, &conf, &len);

	if (r < 0)
		return r;
	struct msg_join_rep rep = { cl->id.cluster_id, j->id, { j->ca, (uint32_t)strlen(j->ca) },
				    { j->cert, (uint32_t)strlen(j->cert) }, { conf, (uint32_t)len } };
	struct msg_join_forward_rep fwd = { rep.cluster_id, j->id, rep.ca_cert, rep.cert, rep.config };
	rpc_reply(j->rq, 0, j->forwarded ? (void *)&fwd : (void *)&rep);
	log_info("join", "%s joins the cluster as node %u", j->node_name, j->id);
	return 0;
}

static void answer(void *arg)
{
	struct joining *j = arg;

	if (!j->status)
		j->status = take_in(j);
	if (j->status < 0)
		refuse(j->rq, j->node_name, j->status);
	joining_free(j);
}

/* On the worker. */
static void sign(void *arg)
{
	struct joining *j = arg;

	j->status = tls_ca_issue(j->cl->tls_dir, j->csr, j->id, j->node_name, &j->cert, &j->ca);
	cluster_bring_back(j->cl, answer, j);
}

static void added(void *ctx, int status, uint32_t id)
{
	struct joining *j = ctx;

	j->id = id;
	j->status = status ? status : worker_do(j->cl->worker, sign, j);
	if (j->status < 0)
		answer(j);
}

struct join_fields {
	const char *node_name, *host;
	uint16_t port;
	const struct wire_blob *secret, *csr;
};

/* Nodes dial each other by number. */
static bool is_address(const char *host)
{
	struct in6_addr any;

	return inet_pton(AF_INET, host, &any) == 1 || inet_pton(AF_INET6, host, &any) == 1;
}

static int check_fields(const struct join_fields *f)
{
	bool good = config_node_name_is_good(f->node_name) && is_address(f->host) && f->secret->len && f->csr->len <= CSR_MAX;

	return good ? 0 : -EINVAL;
}

int join_check_address(const struct cluster *cl, const char *host, uint16_t port)
{
	bool is_local = false;

	for (size_t i = 0; i < cl->config->nr_nodes; i++)
		is_local |= cl->config->nodes[i].voter && address_is_local(cl->config->nodes[i].host);
	return address_fault(host, port, is_local || address_is_local(cl->id.host)) ? -EADDRNOTAVAIL : 0;
}

int join_check_token(struct cluster *cl, const struct wire_blob *secret)
{
	uint8_t sha256[32];

	join_token_hash(secret->p, secret->len, sha256);
	return config_token_check(cl->config, sha256, (uint8_t[32]){ 0 }, clock_now(cl));
}

static bool knows_token(struct cluster *cl, const struct wire_blob *secret)
{
	return join_check_token(cl, secret) != -EKEYREJECTED;
}

static int joining_new(struct cluster *cl, struct rpc_req *rq, bool forwarded, const struct join_fields *f,
		       struct joining **ret_j)
{
	struct joining *j = calloc(1, sizeof(*j));

	if (!j)
		return -ENOMEM;
	*j = (struct joining){ .cl = cl, .rq = rq, .forwarded = forwarded, .csr = strndup(f->csr->p, f->csr->len) };
	cl->nr_joining++;
	strcpy(j->node_name, f->node_name);
	if (!j->csr) {
		joining_free(j);
		return -ENOMEM;
	}
	*ret_j = j;
	return 0;
}

static void start_join(struct cluster *cl, struct rpc_req *rq, bool forwarded, const struct join_fields *f)
{
	struct cmd_node_join cmd = { .node_name = f->node_name, .host = f->host, .port = f->port, .now = clock_now(cl) };
	uint8_t token[32], key[32];
	struct joining *j = NULL;
	int r = check_fields(f);

	/* Nobody without a token is listened to any further, nor gets as far as the log. */
	if (!r && !knows_token(cl, f->secret))
		r = -EKEYREJECTED;
	if (!r)
		r = join_check_address(cl, f->host, f->port);
	/* Below that level the joiner may be of a version that does not try again. */
	if (!r && cl->nr_joining >= JOINING_MAX && cl->config->level >= CONFIG_TOKEN_USES_LEVEL)
		r = -EAGAIN;
	if (!r)
		r = joining_new(cl, rq, forwarded, f, &j);
	if (!r)
		r = tls_request_key(j->csr, key);
	if (!r) {
		join_token_hash(f->secret->p, f->secret->len, token);
		r = config_token_check(cl->config, token, key, cmd.now);
	}
	/* Not a rule of node_join, which voters of earlier releases must apply with the same result. */
	if (!r && node_name_clashes(cl->config, f->node_name))
		r = -EEXIST;
	if (r < 0) {
		if (j)
			joining_free(j);
		refuse(rq, f->node_name, r);
		return;
	}
	cmd.token = (struct wire_blob){ token, sizeof(token) };
	cmd.key = (struct wire_blob){ key, sizeof(key) };
	propose_cmd(cl, CMD_node_join, &cmd, added, j);
}

struct forwarding {
	struct rpc_req *rq;
};

static void forward_done(void *ctx, int status, const void *rep)
{
	struct forwarding *f = ctx;
	const struct msg_join_forward_rep *m = rep;
	struct msg_join_rep out;

	if (!status)
		out = (struct msg_join_rep){ m->cluster_id, m->node_id, m->ca_cert, m->cert, m->config };
	rpc_reply(f->rq, status, status ? NULL : &out);
	free(f);
}

static void forward(struct cluster *cl, struct rpc_req *rq, const struct msg_join_req *req)
{
	struct msg_join_forward_req fwd = { req->node_name, req->host, req->port, req->secret, req->csr };
	struct link *l = link_to_ask(cl);
	struct forwarding *f = l ? malloc(sizeof(*f)) : NULL;
	int r = f ? 0 : -EHOSTUNREACH;

	if (f) {
		f->rq = rq;
		r = rpc_call(l->conn, MSG_join_forward, &fwd, FORWARD_MS, forward_done, f);
	}
	if (r < 0) {
		free(f);
		refuse(rq, req->node_name, r);
	}
}

/* The joiner's own message can only say that the versions differ. */
static void refuse_too_old(const struct cluster *cl, struct rpc_req *rq, const char *name, unsigned supported)
{
	log_warn("join", "the request of %s to join is refused: its version of CFS supports level %u at most, and the cluster is at "
		 "level %u; install version %s or later there", name, supported, cl->config->level, level_version(cl->config->level));
	rpc_reply(rq, -EPROTONOSUPPORT, NULL);
}

static void serve_join(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct msg_join_req *req = msg;

	if (req->version != WIRE_VERSION)
		refuse(rq, req->node_name, -EPROTONOSUPPORT);
	else if (rpc_conn_peer(conn)->level < cl->config->level)
		refuse_too_old(cl, rq, req->node_name, rpc_conn_peer(conn)->level);
	/* A token that is unknown here may have been made a moment ago: the leader knows. */
	else if (keys_can_certify(cl) && (raft_core_is_leader(cl->core) || knows_token(cl, &req->secret)))
		start_join(cl, rq, false,
			   &(struct join_fields){ req->node_name, req->host, req->port, &req->secret, &req->csr });
	else if (!pace_defer(cl, rq))
		forward(cl, rq, req);
}

static void serve_join_forward(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct msg_join_forward_req *req = msg;

	(void)conn;
	if (keys_can_certify(cl))
		start_join(cl, rq, true,
			   &(struct join_fields){ req->node_name, req->host, req->port, &req->secret, &req->csr });
	else
		refuse(rq, req->node_name, -EHOSTUNREACH); /* a voter that has not got it yet: soon */
}

/* ---- tokens ---- */

struct making {
	struct cluster *cl;
	struct rpc_req *rq;
	struct join_token token;
};

static void add_address(struct join_token *t, const struct config_node *n, const char *host)
{
	if (t->nr_addresses == TOKEN_ADDRESSES_MAX)
		return;
	strcpy(t->address[t->nr_addresses].host, host);
	memcpy(t->address[t->nr_addresses].key, n->key, sizeof(n->key));
	t->address[t->nr_addresses++].port = n->port;
}

/* The voters and SELF; and all addresses of SELF, for a machine that is not on the preferred network. */
static void add_addresses(struct join_token *t, const struct config *c, uint32_t self)
{
	const struct config_node *own = config_node_by_id(c, self);
	const struct host_list hosts = host_list_of("", own ? own->other_hosts : NULL);

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (n == own || (n->voter && t->nr_addresses + hosts.nr - (own && own < n) < TOKEN_ADDRESSES_MAX))
			add_address(t, n, n->host);
	for (size_t i = 1; i < hosts.nr; i++)
		add_address(t, own, hosts.v[i]);
}

static void made(void *ctx, int status, uint32_t result)
{
	struct making *m = ctx;
	struct msg_token_new_rep rep = { 0 };
	_cleanup_free_ char *text = NULL;

	(void)result;
	if (!status) {
		text = join_token_encode(&m->token);
		rep.token = text;
		status = text ? 0 : -ENOMEM;
	}
	rpc_reply(m->rq, status, m->token.uses ? (void *)&(struct msg_token_new_multi_rep){ text } : (void *)&rep);
	free(m);
}

static void make_token(struct cluster *cl, struct rpc_req *rq, uint32_t ttl_s, uint32_t uses)
{
	struct making *m = calloc(1, sizeof(*m));
	uint64_t now = clock_now(cl);
	uint8_t sha256[32];
	struct wire_blob hash = { sha256, sizeof(sha256) };
	int r = m ? 0 : -ENOMEM;

	if (!r && (!ttl_s || ttl_s > TOKEN_TTL_MAX_S))
		r = -EINVAL;
	if (!r && getrandom(m->token.secret, sizeof(m->token.secret), 0) != sizeof(m->token.secret))
		r = -EIO;
	if (r < 0) {
		free(m);
		rpc_reply(rq, r, NULL);
		return;
	}
	m->cl = cl;
	m->rq = rq;
	m->token.uses = uses;
	memcpy(m->token.ca_sha256, config_ca(cl->config, &cl->keys.own), sizeof(m->token.ca_sha256));
	add_addresses(&m->token, cl->config, cl->id.id);
	join_token_hash(m->token.secret, sizeof(m->token.secret), sha256);
	if (uses)
		propose_cmd(cl, CMD_token_add_multi, &(struct cmd_token_add_multi){ hash, now + ttl_s, now, uses }, made, m);
	else
		propose_cmd(cl, CMD_token_add, &(struct cmd_token_add){ hash, now + ttl_s, now }, made, m);
}

static void serve_token_new(void *cl, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	make_token(cl, rq, ((const struct msg_token_new_req *)msg)->ttl_s, 0);
}

static void serve_token_new_multi(void *cl, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_token_new_multi_req *req = msg;

	(void)conn;
	if (req->uses)
		make_token(cl, rq, req->ttl_s, req->uses);
	else
		rpc_reply(rq, -EINVAL, NULL);
}

/* ---- nodes that go for good ---- */

static void removed(void *ctx, int status, uint32_t result)
{
	(void)result;
	rpc_reply(ctx, status, NULL);
}

static void serve_node_remove(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct msg_node_remove_req *req = msg;

	(void)conn;
	propose_cmd(cl, CMD_node_remove, &(struct cmd_node_remove){ req->node }, removed, rq);
}

/* ---- the CA's key goes to voters ---- */

struct giving {
	struct cluster *cl;
	struct rpc_req *rq;
	int status;
	char *key;
	size_t len;
};

static void give_key(void *arg)
{
	struct giving *g = arg;
	struct msg_ca_key_rep rep = { .key = { g->key, (uint32_t)g->len } };

	rpc_reply(g->rq, g->status, &rep);
	free(g->key);
	free(g);
}

/* On the worker. */
static void load_key(void *arg)
{
	struct giving *g = arg;

	g->status = file_load(g->cl->tls_dir, "ca.key", PEM_MAX, &g->key, &g->len);
	cluster_bring_back(g->cl, give_key, g);
}

static void serve_ca_key(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct config_node *n = config_node_by_id(cl->config, rpc_conn_peer(conn)->node_id);
	struct giving *g = calloc(1, sizeof(*g));
	int r = !cluster_has_quorum(cl) ? -EHOSTUNREACH : !n || !n->voter ? -EPERM : g ? 0 : -ENOMEM;

	(void)msg;
	/* A key that is due, or was replaced a moment ago, may be in other hands too. */
	if (!r && (n->key_state || (config_key_is_known(n) && !rpc_peer_has_key(rpc_conn_peer(conn), n->key)) || !keys_can_certify(cl)))
		r = -ENOKEY;
	if (!r) {
		*g = (struct giving){ .cl = cl, .rq = rq };
		r = worker_do(cl->worker, load_key, g);
	}
	if (r < 0) {
		free(g);
		rpc_reply(rq, r, NULL);
	}
}

struct keeping {
	struct cluster *cl;
	int status;
	struct tls_summary own;
	size_t len;
	uint8_t key[];
};

static void key_stored(void *arg)
{
	struct keeping *k = arg;

	if (k->status < 0)
		log_warn("join", "cannot save the key of the cluster's certificate authority: %s", strerror(-k->status));
	else
		k->cl->keys.own = k->own;
	free(k);
}

/* On the worker. */
static void store_key(void *arg)
{
	struct keeping *k = arg;

	k->status = tls_ca_key_keep(k->cl->tls_dir, k->key, k->len) ?: tls_summary_load(k->cl->tls_dir, &k->own);
	cluster_bring_back(k->cl, key_stored, k);
}

static void ca_key_done(void *ctx, int status, const void *rep)
{
	struct cluster *cl = ctx;
	const struct msg_ca_key_rep *m = rep;
	struct keeping *k = status ? NULL : malloc(sizeof(*k) + m->key.len);

	if (!status)
		status = k ? 0 : -ENOMEM;
	if (!status) {
		*k = (struct keeping){ .cl = cl, .len = m->key.len };
		memcpy(k->key, m->key.p, m->key.len);
		status = worker_do(cl->worker, store_key, k);
	}
	if (status < 0)
		free(k);
	if (status < 0 && status != -ECANCELED)
		log_debug("join", "cannot fetch the key of the cluster's certificate authority yet: %s", wire_error_text(status));
}

/* If it was not heard, it is told again. */
static void key_told(void *ctx, int status, uint32_t result)
{
	(void)ctx, (void)status, (void)result;
}

/* An older version did not note our key when it took us in. */
static void tell_key(struct cluster *cl)
{
	struct cmd_node_set_key cmd = { cl->id.id, { cl->keys.own.key, sizeof(cl->keys.own.key) } };

	propose_cmd(cl, CMD_node_set_key, &cmd, key_told, cl);
}

void join_tick(struct cluster *cl, uint64_t now)
{
	const struct config_node *self = config_node_by_id(cl->config, cl->id.id);
	struct rpc_conn *voter;

	note_clock(cl);
	keys_tick(cl, now);
	if (now < cl->ca_key_ms)
		return;
	cl->ca_key_ms = now + CA_KEY_RETRY_MS;
	if (self && !config_key_is_known(self))
		tell_key(cl);
	if (!self || !self->voter || self->key_state || keys_can_certify(cl))
		return;
	voter = keys_next_voter(cl);
	if (voter)
		rpc_call(voter, MSG_ca_key, &(struct msg_ca_key_req){}, FORWARD_MS, ca_key_done, cl);
}

int join_load(struct cluster *cl)
{
	return keys_load(cl);
}

void join_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_join, serve_join, cl);
	rpc_handle(cl->rpc, MSG_join_forward, serve_join_forward, cl);
	rpc_handle(cl->rpc, MSG_token_new, serve_token_new, cl);
	rpc_handle(cl->rpc, MSG_token_new_multi, serve_token_new_multi, cl);
	rpc_handle(cl->rpc, MSG_node_remove, serve_node_remove, cl);
	rpc_handle(cl->rpc, MSG_ca_key, serve_ca_key, cl);
	keys_serve(cl);
}
