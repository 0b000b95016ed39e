/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A few pollers, each busy with one node: connect to its cluster port, config_get, again. A poller whose node does not
 * answer goes on to the next one that no other poller is at. They ask this node's own cfsd, which knows whom to believe, and
 * the voters: a configuration that cfsd does not have is believed when a majority of them has it (cluster/client/voices.h).
 * In a large cluster they ask the voters only while that cfsd fails.
 *
 * When all nodes were restored from backups, they have no news for a long time, and the configuration here is of a lost
 * history. So a node that has no news is asked for its status, until it has agreed once on that connection.
 */
#include "cluster/client/confwatch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/config_saver.h"
#include "cluster/client/doors.h"
#include "cluster/client/voices.h"
#include "cluster/feed/config_feed.h"
#include "cluster/config/config_node.h"
#include "cluster/config/tree_shape.h"
#include "cluster/identity/state_dir.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "wire/errors.h"

#define POLLERS 4 /* a majority of the voters, of which there are seven at most */
#define CONNECT_MS 1000u
#define POLL_MS 15000u /* the node answers within some seconds even without news */
#define OWN_POLL_MS 6000u /* in a large cluster, where nobody else is being asked */
#define RETRY_MS 100u
#define REFUSED_MS 2000u /* it would say the same again, and log it: a mount may outlive its cluster */
#define OWN_ADDRESS_MS 1000u
#define DISSENTS 2 /* a node that has just found the leader may still be catching up */

struct poller {
	struct confwatch *owner;
	uv_timer_t retry;
	uint32_t node; /* whom it is at; 0: pausing */
	struct rpc_conn *conn;
	uint64_t known; /* the newest that its node gave, believed or not */
	struct config_cursor cursor;
	uint64_t asked_at; /* the version of our configuration when it was asked last */
	bool agrees; /* its node has our configuration, or a newer one */
	unsigned nr_dissents; /* answers in a row in which it had a quorum and did not agree */
};

struct attempt {
	uint32_t node;
	int err; /* what came of asking it last; 0: answered */
};

struct confwatch {
	struct confwatch_conf conf;
	const struct config *config;
	struct voices voices;
	struct voices dissent; /* of the voters that went back in time */
	struct config_saver *saver; /* NULL: nothing is remembered */
	struct poller pollers[POLLERS + 1];
	size_t nr_pollers;
	struct attempt *attempts; /* common/by_id.h */
	size_t nr_attempts;
	uint32_t last_node;
	bool own_fails; /* this node's cfsd does not answer, or went back in time */
	struct node_address own; /* by the file `node`; port 0: not read */
	uint64_t own_read_ms; /* not again before */
	int nr_open; /* timers to be closed */
	bool closing;
};

static void note(struct confwatch *w, uint32_t node, int err)
{
	struct attempt *a = BY_ID_ADD(w->attempts, w->nr_attempts, node);

	if (a)
		a->err = err;
	/* The same error comes when we refuse a node that was removed; the configuration tells the two apart. */
	if (err == -EKEYREVOKED && w->conf.removed && config_node_by_id(w->config, node))
		w->conf.removed(w->conf.ctx);
}

static bool is_polled(const struct confwatch *w, uint32_t node)
{
	for (size_t i = 0; i < w->nr_pollers; i++)
		if (w->pollers[i].node == node)
			return true;
	return false;
}

static bool word_counts(const struct confwatch *w, const struct config_node *n)
{
	return n->voter || n->id == w->conf.own_node;
}

static bool is_own_enough(const struct confwatch *w)
{
	return config_is_large(w->config) && !w->own_fails && config_node_by_id(w->config, w->conf.own_node);
}

/* The next one whose word counts, round the configuration, that nobody asks; 0: none. */
static uint32_t choose(struct confwatch *w, const struct poller *p)
{
	const struct config *c = w->config;
	size_t start = 0;

	if (w->conf.own_only)
		return w->conf.own_node;
	/* The last poller stays with this node's cfsd, so that the voters are relieved when it returns. */
	if (p == &w->pollers[POLLERS])
		return config_is_large(c) && !is_polled(w, w->conf.own_node) ? w->conf.own_node : 0;
	if (is_own_enough(w))
		return 0;
	if (!w->last_node && config_node_by_id(c, w->conf.own_node))
		return w->last_node = w->conf.own_node;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].id == w->last_node)
			start = i + 1;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[(start + i) % c->nr_nodes];

		if (word_counts(w, n) && !is_polled(w, n->id))
			return w->last_node = n->id;
	}
	return 0;
}

static void on_retry(uv_timer_t *t);

static bool is_refusal(int err)
{
	return err == -EKEYREJECTED || err == -EKEYREVOKED || err == -EPROTONOSUPPORT || err == -EPROTO || err == -EACCES;
}

/* Pollers that had nobody to ask look again. */
static void wake_pollers(struct confwatch *w, uint32_t delay_ms)
{
	for (struct poller *p = w->pollers; p < w->pollers + w->nr_pollers && !w->closing; p++)
		if (!p->node && !uv_is_active((uv_handle_t *)&p->retry))
			uv_timer_start(&p->retry, on_retry, delay_ms, 0);
}

/* ERR 0: it has nobody to ask, and waits for wake_pollers(). */
static void pause_poller(struct poller *p, int err)
{
	p->owner->own_fails |= err && p->node == p->owner->conf.own_node;
	p->node = 0;
	p->conn = NULL;
	config_cursor_release(&p->cursor);
	if (err)
		wake_pollers(p->owner, is_refusal(err) ? REFUSED_MS : RETRY_MS);
}

static void ask(struct poller *p);

static void believe(struct confwatch *w, const struct config *c)
{
	config_set(&w->config, c);
	rpc_set_level(w->conf.rpc, c->level);
	voices_of_config(&w->voices, w->conf.own_node, c);
	w->dissent.nr = 0;
	for (size_t i = 0; i < w->nr_pollers; i++)
		w->pollers[i].nr_dissents = 0;
	wake_pollers(w, RETRY_MS);
	w->conf.changed(w->conf.ctx);
}

static void take_config(struct poller *p, const struct msg_config_get_rep *rep)
{
	struct confwatch *w = p->owner;
	uint32_t from = rpc_conn_peer(p->conn)->node_id;
	int r = config_cursor_take(&p->cursor, &rep->config, &rep->deltas);
	const struct config *c = r < 0 ? NULL : p->cursor.image->config;

	if (r < 0 && rep->deltas.len) {
		p->known = 0;
	} else if (r < 0) {
		log_warn("config", "cannot use the cluster configuration received from a node: %s", strerror(-r));
	} else if ((voices_give(&w->voices, from, &p->cursor.image->bytes) || from == w->conf.own_node) &&
		   c->version > w->config->version && (!w->config->cluster_id || c->cluster_id == w->config->cluster_id)) {
		believe(w, c);
	}
}

/* A restored cluster uses the lost versions again, for other configurations. */
static bool went_back(const struct config *ours, const struct config *theirs)
{
	_cleanup_free_ void *a = NULL, *b = NULL;
	size_t a_len, b_len;

	if (theirs->cluster_id != ours->cluster_id)
		return false;
	if (theirs->version != ours->version)
		return theirs->version < ours->version;
	return !config_encode(ours, &a, &a_len) && !config_encode(theirs, &b, &b_len) &&
	       (a_len != b_len || memcmp(a, b, a_len));
}

static void take_status(struct poller *p, const struct msg_status_rep *rep)
{
	_cleanup_config_ const struct config *c = NULL;
	struct confwatch *w = p->owner;

	if (!rep->quorum || p->asked_at != w->config->version ||
	    config_decode(rep->config.p, rep->config.len, &c) < 0) {
		p->nr_dissents = 0;
		return;
	}
	p->agrees = !went_back(w->config, c);
	if (!p->agrees && p->node == w->conf.own_node) {
		w->own_fails = true;
		wake_pollers(w, RETRY_MS);
	}
	if (p->agrees || ++p->nr_dissents < DISSENTS)
		return;
	voices_of_config(&w->dissent, w->conf.own_node, w->config);
	if (!voices_give(&w->dissent, rpc_conn_peer(p->conn)->node_id, &rep->config))
		return;
	w->conf.went_back(w->conf.ctx, c);
	believe(w, c);
}

static void on_status(void *ctx, int status, const void *rep)
{
	struct poller *p = ctx;

	if (p->owner->closing || !p->conn)
		return;
	if (status < 0) {
		rpc_conn_close(p->conn);
		pause_poller(p, status);
		return;
	}
	take_status(p, rep);
	ask(p);
}

/* The node has had no news for as long as it holds a question. False: there is no need to ask. */
static bool ask_status(struct poller *p)
{
	return p->owner->conf.went_back && !p->agrees &&
	       !rpc_call(p->conn, MSG_status, &(struct msg_status_req){}, POLL_MS, on_status, p);
}

/*
 * The next mount has to start from voters that still exist. A cfsd on this node writes them down
 * itself; it may end before it has, so this is called with every answer and not only with news.
 */
static void remember(struct confwatch *w)
{
	if (w->saver && !confwatch_own_conn(w))
		config_saver_save(w->saver, w->config);
}

static void on_answer(void *ctx, int status, const void *rep_)
{
	const struct msg_config_get_rep *rep = rep_;
	struct poller *p = ctx;

	if (p->owner->closing || !p->conn)
		return;
	note(p->owner, p->node, status);
	if (status < 0) {
		rpc_conn_close(p->conn);
		pause_poller(p, status);
		return;
	}
	p->known = rep->version;
	if (p->node == p->owner->conf.own_node)
		p->owner->own_fails = p->nr_dissents > 0;
	if (rep->config.len || rep->deltas.len)
		take_config(p, rep);
	/* Ours may be of a lost history, which must not get into a restored state directory. */
	if (rep->version >= p->owner->config->version)
		remember(p->owner);
	if (p->node != p->owner->conf.own_node && is_own_enough(p->owner)) {
		rpc_conn_close(p->conn);
		pause_poller(p, 0);
	} else if (rep->config.len || rep->deltas.len || !ask_status(p)) {
		ask(p);
	}
}

static void ask(struct poller *p)
{
	uint64_t version = p->owner->config->version;
	struct msg_config_get_req req = { .known = p->known > version ? p->known : version,
					  .base = config_cursor_base(&p->cursor, p->owner->config) };
	int r = rpc_call(p->conn, MSG_config_get, &req, is_own_enough(p->owner) ? OWN_POLL_MS : POLL_MS, on_answer, p);

	p->asked_at = version;
	if (r < 0) {
		rpc_conn_close(p->conn);
		pause_poller(p, r);
	}
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	struct poller *p = ctx;

	if (p->conn != conn)
		return;
	note(p->owner, p->node, 0);
	ask(p);
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct poller *p = ctx;

	if (p->conn != conn)
		return;
	note(p->owner, p->node, err);
	pause_poller(p, err);
}

/* This node's cfsd may be the only one that can tell of its new address, so the file `node` counts. */
static struct node_address address_of(struct confwatch *w, const struct config_node *n)
{
	uint64_t now = uv_now(w->conf.loop);
	struct node_identity id;

	if (n->id != w->conf.own_node || !w->conf.state_dir)
		return node_address_of(n);
	if (w->own_fails && now >= w->own_read_ms) {
		w->own_read_ms = now + OWN_ADDRESS_MS;
		w->own.port = 0;
		if (node_identity_load(w->conf.state_dir, &id) == 0 && id.id == n->id &&
		    id.cluster_id == w->config->cluster_id)
			w->own = node_address_make(id.id, id.host, id.port);
	}
	return w->own.port ? w->own : node_address_of(n);
}

static void start(struct poller *p)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	struct confwatch *w = p->owner;
	const struct config_node *n;
	struct node_address at;
	int r;

	/* confwatch_refresh() comes here before the timer does, which would then start a second connection. */
	uv_timer_stop(&p->retry);
	p->known = p->nr_dissents = 0;
	p->agrees = false;
	p->node = choose(w, p);
	n = config_node_by_id(w->config, p->node);
	if (!n) {
		pause_poller(p, 0);
		return;
	}
	at = address_of(w, n);
	r = rpc_connect(w->conf.rpc, at.host, at.port, CONNECT_MS, &events, p, &p->conn);
	if (r < 0) {
		note(w, p->node, r);
		pause_poller(p, r);
		return;
	}
	rpc_conn_expect(p->conn, p->node);
}

static void on_retry(uv_timer_t *t)
{
	start(t->data);
}

void confwatch_refresh(struct confwatch *w)
{
	for (size_t i = 0; i < w->nr_pollers; i++)
		if (!w->pollers[i].node)
			start(&w->pollers[i]);
}

int confwatch_new(const struct confwatch_conf *conf, const struct config *config, struct confwatch **ret_watch)
{
	struct confwatch *w = calloc(1, sizeof(*w));

	if (!w)
		return -ENOMEM;
	if (conf->state_dir && config_saver_new(conf->loop, conf->state_dir, &w->saver) < 0) {
		free(w);
		return -ENOMEM;
	}
	w->conf = *conf;
	w->config = config_ref(config);
	w->nr_pollers = conf->own_only ? 1 : POLLERS + 1;
	voices_of_config(&w->voices, conf->own_node, config);
	doors_guard(conf->rpc, &w->config);
	for (size_t i = 0; i < w->nr_pollers; i++) {
		struct poller *p = &w->pollers[i];

		p->owner = w;
		uv_timer_init(conf->loop, &p->retry);
		p->retry.data = p;
		w->nr_open++;
		uv_timer_start(&p->retry, on_retry, 0, 0);
	}
	*ret_watch = w;
	return 0;
}

static void timer_closed(uv_handle_t *h)
{
	struct confwatch *w = ((struct poller *)h->data)->owner;

	config_cursor_release(&((struct poller *)h->data)->cursor);
	if (--w->nr_open)
		return;
	config_unref(w->config);
	free(w->attempts);
	free(w);
}

void confwatch_free(struct confwatch *w)
{
	if (!w)
		return;
	w->closing = true;
	config_saver_free(w->saver);
	doors_guard(w->conf.rpc, NULL);
	for (size_t i = 0; i < w->nr_pollers; i++) {
		struct poller *p = &w->pollers[i];

		rpc_conn_close(p->conn);
		p->conn = NULL;
		uv_close((uv_handle_t *)&p->retry, timer_closed);
	}
}

const struct config *confwatch_config(const struct confwatch *w)
{
	return w->config;
}

struct rpc_conn *confwatch_own_conn(const struct confwatch *w)
{
	for (size_t i = 0; i < w->nr_pollers; i++) {
		struct rpc_conn *conn = w->pollers[i].conn;

		if (conn && rpc_conn_is_up(conn) && rpc_conn_peer(conn)->node_id == w->conf.own_node)
			return conn;
	}
	return NULL;
}

static const char *outcome(const struct confwatch *w, uint32_t node)
{
	const struct attempt *a = BY_ID_FIND(w->attempts, w->nr_attempts, node);

	if (!a)
		return is_polled(w, node) ? "no answer yet" : "not asked yet";
	return a->err ? wire_error_text(a->err) : "answers";
}

void confwatch_describe(const struct confwatch *w, char *buf, size_t len)
{
	size_t n = 0, nr_others = 0;

	buf[0] = '\0';
	for (size_t i = 0; i < w->config->nr_nodes && n < len; i++) {
		const struct config_node *cn = &w->config->nodes[i];

		if (!word_counts(w, cn))
			nr_others++;
		else
			n += (size_t)snprintf(buf + n, len - n, "%s%s %s:%u: %s", n ? ", " : "",
					      cn->name, cn->host, cn->port, outcome(w, cn->id));
	}
	if (n < len && nr_others)
		snprintf(buf + n, len - n, "; %zu other %s not asked: this node trusts only a majority of the voters "
			 "that it last knew", nr_others,
			 nr_others == 1 ? "node is" : "nodes are");
}
