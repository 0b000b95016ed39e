/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A donor's keys go into a temporary database, because the refill looks them up in any order. */
#include "cfsd/replica/donors.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/replica/copy_serve.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/repair/interrupted.h"
#include "cfsd/repair/refill.h"
#include "cfsd/store/store_repair.h"
#include "cfsd/volume/errand.h"
#include "common/log.h"

enum { CONNECT_MS = 1000, CALL_MS = 10000 };

struct donors {
	struct volume *v; /* a reference */
	void (*done)(void *ctx, int status);
	void *ctx;
	char dir[PATH_MAX];
	bool is_aborted, is_working;
	/* Each member has two turns. In the first, only one that is not behind gives its keys. */
	struct config_fs fs;
	size_t turn;
	uint32_t absent; /* a member that has not answered; 0: none */

	/* of the current turn */
	uint32_t node;
	struct rpc_conn *conn;
	struct meta *keys;
	struct meta_key after;
	struct wire_logpos pos;
	enum key_quality quality;
};

static void next_turn(struct donors *d);

static bool is_given_up(const struct volume *v, uint32_t node)
{
	const struct config_node *n = config_node_by_id(v->svc->config, node);

	return !n || n->use == NODE_GIVEN_UP;
}

bool donors_are_present(const struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	for (size_t i = 0; i < fs->nr_members; i++)
		if (!is_given_up(v, fs->members[i]) &&
		    config_node_by_id(v->svc->config, fs->members[i])->state != NODE_UP)
			return false;
	return true;
}

static bool has_given(const struct donations *given, uint32_t node)
{
	for (size_t i = 0; i < given->nr_nodes; i++)
		if (given->nodes[i] == node)
			return true;
	return false;
}

/* ---- the end ---- */

static void remove_keys(struct donors *d)
{
	if (d->keys)
		d->keys->ops->close(d->keys);
	d->keys = NULL;
	if (store_give_up_disk(d->dir) == 0)
		store_remove_given_up(d->dir);
}

static void hang_up(struct donors *d)
{
	rpc_conn_close(TAKE_PTR(d->conn));
	if (d->keys)
		remove_keys(d);
}

static void finish(void *ctx, int status)
{
	struct donors *d = ctx;
	struct volume *v = d->v;

	hang_up(d);
	v->donors = NULL;
	if (status == -EHOSTDOWN && v->donations.awaited != d->absent)
		log_error(
			"fs",
			"%s: this replica has lost metadata that the replica on %s may have, so "
			"it is not served. Start that node, or run 'cfs node remove --give-up %s'",
			v->name, file_service_node(v->svc, d->absent),
			file_service_node(v->svc, d->absent));
	v->donations.awaited = d->absent;
	d->done(d->ctx, d->is_aborted ? -ECANCELED : status);
	free(d);
	volume_wake(v);
	volume_unref(v);
}

void donors_abort(struct volume *v)
{
	struct donors *d = v->donors;

	if (!d)
		return;
	d->is_aborted = true;
	if (!d->is_working)
		finish(d, 0);
}

static void work(struct donors *d, int (*fn)(struct store *s, void *ctx),
		 void (*done)(void *ctx, int status))
{
	int r = errand_work(d->v, fn, done, d);

	d->is_working = !r;
	if (r < 0)
		finish(d, r);
}

/* If keys may be outdated, the structure does not show all that is missing. */
static int check_absent(struct store *s, void *ctx)
{
	const struct donors *d = ctx;
	const struct donations *given = &d->v->donations;
	int r = 0;

	if (d->absent)
		r = given->was_mixed && !given->has_keys ? 1 : refill_is_needed(store_meta(s));
	return r > 0 ? -EHOSTDOWN : r;
}

/* ---- taking the keys ---- */

static bool record_has_key(const struct record *rec, const struct meta_key *k)
{
	struct batch_item item;

	for (size_t at = 0; batch_next(rec->batch, rec->batch_len, &at, &item) > 0;)
		if (!meta_key_compare(item.key, item.klen, k->b, k->len))
			return true;
	return false;
}

/* The log in memory does not change while the replica is neither served nor following. */
static bool is_current(void *ctx, const struct meta_key *k)
{
	const struct donors *d = ctx;
	const struct repl_log *log = d->v->log;
	struct wire_logpos own = store_position(d->v->store);

	if (d->pos.epoch == own.epoch && d->pos.lsn == own.lsn)
		return true;
	if (!repl_log_follows(log, d->pos) || repl_log_last(log).lsn != own.lsn)
		return false;
	for (uint64_t lsn = d->pos.lsn + 1; lsn <= own.lsn; lsn++)
		if (record_has_key(repl_log_get(log, lsn), k))
			return false;
	return true;
}

static int take_keys(struct store *s, void *ctx)
{
	struct donors *d = ctx;
	const struct refill_source source = { meta_view(d->keys),	 d->pos,     d->quality,
					      d->v->donations.was_mixed, is_current, d };
	int r = interrupted_restore_stamps(d->keys, store_position(s).epoch);

	if (!r)
		r = refill_from(store_meta(s), &source);
	remove_keys(d);
	return r < 0 ? r : store_repair_keys(store_meta(s));
}

static void note_given(struct donors *d)
{
	struct donations *given = &d->v->donations;

	if (given->nr_nodes < CONFIG_MEMBERS_MAX)
		given->nodes[given->nr_nodes++] = d->node;
}

static void keys_taken(void *ctx, int status)
{
	struct donors *d = ctx;

	d->is_working = false;
	if (status < 0 || d->is_aborted) {
		finish(d, status);
		return;
	}
	log_info("fs", "%s: took the missing metadata that %s has", d->v->name,
		 file_service_node(d->v->svc, d->node));
	d->v->donations.has_keys = true;
	if (d->quality == KEYS_WHOLE)
		d->v->donations.whole_pos = d->pos;
	note_given(d);
	next_turn(d);
}

/* ---- fetching them ---- */

static bool is_last_turn(const struct donors *d)
{
	return d->turn > d->fs.nr_members;
}

/* A node of 0.2.0 cannot answer, and will not learn to while this one waits. */
static void end_turn(struct donors *d, int status)
{
	if (status == -ENOSYS || (!status && is_last_turn(d)))
		note_given(d);
	else if (status < 0 && is_last_turn(d) && !is_given_up(d->v, d->node))
		d->absent = d->node;
	next_turn(d);
}

static int store_page(struct donors *d, const struct msg_donor_keys_rep *rep)
{
	struct batch_item k;
	size_t pos = 0;
	int r = 0;

	if (rep->quality > KEYS_MIXED)
		return -EBADMSG;
	if (d->keys && (rep->pos.lsn != d->pos.lsn || rep->quality != d->quality))
		return -EAGAIN;
	d->pos = rep->pos;
	d->quality = (enum key_quality)rep->quality;
	while ((r = batch_next(rep->items.p, rep->items.len, &pos, &k)) > 0) {
		if (!k.val || k.klen > META_KEY_MAX)
			return -EBADMSG;
		d->after.len = k.klen;
		memcpy(d->after.b, k.key, k.klen);
	}
	if (!r && !d->keys) {
		struct meta *keys = NULL;

		remove_keys(d);
		r = meta_leveldb_open(d->dir, &keys);
		d->keys = keys;
	}
	return r < 0 ? r : d->keys->ops->apply(d->keys, rep->items.p, rep->items.len, false);
}

/* A replica that has just begun its first resync has only system keys. */
static bool has_inodes(struct donors *d)
{
	const struct fs_view view = meta_view(d->keys);
	VIEW_SCAN(s, &view, KEY_INODE(0), VIEW_SAME_KIND);

	return view_next(&s);
}

static void ask_for_page(void *ctx, struct rpc_conn *conn);

static void page_came(struct volume *v, const struct errand *e, int status, const void *msg)
{
	const struct msg_donor_keys_rep *rep = msg;
	struct donors *d = v->donors;

	if (!d || d->conn != e->conn || status == -ECANCELED)
		return;
	if (!status && !is_last_turn(d) && logpos_is_before(rep->pos, store_position(v->store)))
		status = -EAGAIN;
	/* It could only bring back what was removed since. */
	if (!status && rep->quality != KEYS_MIXED &&
	    logpos_is_before(rep->pos, v->donations.whole_pos)) {
		note_given(d);
		next_turn(d);
		return;
	}
	if (!status)
		status = rep->items.len || rep->eof ? store_page(d, rep) : -EBADMSG;
	if (!status && !rep->eof) {
		ask_for_page(d, d->conn);
	} else if (!status && has_inodes(d)) {
		rpc_conn_close(TAKE_PTR(d->conn));
		work(d, take_keys, keys_taken);
	} else {
		end_turn(d, status);
	}
}

static void ask_for_page(void *ctx, struct rpc_conn *conn)
{
	struct donors *d = ctx;
	struct msg_donor_keys_req req = { d->v->fs, { d->after.b, (uint32_t)d->after.len } };
	struct errand e = { .done = page_came, .conn = conn, .timeout_ms = CALL_MS };
	int r = errand_call(d->v, MSG_donor_keys, &req, e);

	if (r < 0)
		end_turn(d, r);
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct donors *d = ctx;

	(void)conn;
	d->conn = NULL;
	end_turn(d, err < 0 ? err : -ECONNRESET);
}

static void next_turn(struct donors *d)
{
	static const struct rpc_conn_events events = { ask_for_page, conn_down };
	const struct file_service *svc = d->v->svc;
	const struct config_node *n = NULL;
	int r;

	hang_up(d);
	while (!n && d->turn < 2 * d->fs.nr_members) {
		d->node = d->fs.members[d->turn++ % d->fs.nr_members];
		if (d->node != svc->conf.self && !has_given(&d->v->donations, d->node))
			n = config_node_by_id(svc->config, d->node);
	}
	if (!n) {
		work(d, check_absent, finish);
		return;
	}
	d->after.len = 0;
	r = rpc_connect(svc->conf.rpc, n->host, (uint16_t)(n->port + svc->conf.port_offset),
			CONNECT_MS, &events, d, &d->conn);
	if (r < 0)
		end_turn(d, r);
	else
		rpc_conn_expect(d->conn, d->node);
}

void donors_ask(struct volume *v, void (*done)(void *ctx, int status), void *ctx)
{
	struct donors *d = malloc(sizeof(*d));

	if (!d) {
		done(ctx, -ENOMEM);
		return;
	}
	*d = (struct donors){ .v = v, .done = done, .ctx = ctx, .fs = *repl_config(v->repl) };
	snprintf(d->dir, sizeof(d->dir), "%s/donor-%u", v->svc->conf.spool_dir, v->fs);
	if (!v->donations.has_keys)
		v->donations.was_mixed = !store_repair_is_exact(store_view(v->store));
	v->refs++;
	v->donors = d;
	next_turn(d);
}

/* ---- giving them ---- */

static enum key_quality quality_of(struct store *s)
{
	if (copy_state_is_copying(s))
		return copy_state_has_former_keys(s) ? KEYS_WHOLE : KEYS_MIXED;
	if (!copy_state_is_repaired(s))
		return KEYS_WHOLE;
	return store_repair_is_exact(store_view(s)) ? KEYS_EXACT : KEYS_MIXED;
}

static struct wire_logpos position_of(struct store *s)
{
	return copy_state_is_copying(s) ? copy_state_former_position(s) : store_position(s);
}

void donors_serve_keys(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_donor_keys_req *m = msg;
	struct msg_donor_keys_rep rep = { 0 };
	BATCH_SCOPE(b);
	bool eof = false;
	int r = -EAGAIN;

	(void)conn;
	if (!v->recovering && !v->resync && !volume_is_ours(v))
		r = copy_serve_collect(v->store, m->after, UINT32_MAX, &b, &eof);
	if (!r)
		rep = (struct msg_donor_keys_rep){ .pos = position_of(v->store),
						   .quality = (uint8_t)quality_of(v->store),
						   .items = { b.buf, (uint32_t)b.len },
						   .eof = eof };
	rpc_reply(rq, r, &rep);
	/* It is damaged too, but probably elsewhere. The next question gets what is left. */
	if (r == -EIO && store_meta(v->store)->unreadable && !v->nr_workers &&
	    volume_reopen(v, STORE_REPAIRED, STORE_REPAIRED) == 0)
		volume_give_up(v);
}
