/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/quota/ledger_io.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cfsd/volume/commit.h"
#include "cfsd/quota/peers.h"
#include "cfsd/volume/reply.h"
#include "cluster/config/junction.h"
#include "common/by_id.h"
#include "common/log.h"

enum {
	RECALL_MS = 12000, /* A server may have to wait for a mount, and then for what is about to be freed. */
	COUNT_MS = 250,	   /* So often the pools are looked through while one is not in force. */
	SWEEP_MS = 10000,  /* So often it is looked whether a soft limit is still exceeded. */
	ACCOUNTS_MAX = 64, /* No more rounds are begun unasked while so many pools are dealt with. */
	COMPLAIN_MS = 5000,
};

/* The `own` of a request in WAIT_LEDGER. */
struct asking {
	struct quota_id id;
	struct pool_ask ask;
	uint64_t since; /* So many rounds of its account had begun when it came. */
	uint64_t came_ms;
	bool was_logged;
};

/* An account with its pool, for one step. */
struct dealing {
	struct volume *v;
	struct account *a;
	struct pool *pool;
	struct pool_time time;
};

static struct asking *asking_for(const struct request *r, struct quota_id id)
{
	struct asking *k = r->own;

	return k->id.type == id.type && k->id.id == id.id ? k : NULL;
}

static bool is_in_force(const struct volume *v, const struct pool *p)
{
	return pool_is_in_force(p, store_loss(v->store));
}

/* ---- pools ---- */

/* Nothing is granted to a filesystem that the configuration does not have yet, so a share without one is that of a destroyed one. */
static int load(struct dealing *d)
{
	const struct fs_view *view = store_view(d->v->store);
	struct pool *p = d->pool;
	int r = pool_load(view, d->a->id, p);

	for (size_t i = p->nr_shares; !r && i-- > 0;)
		if (!config_fs_by_id(d->v->svc->config, p->shares[i].fs))
			r = pool_take_back(p, p->shares[i].fs, (uint64_t[QUOTA_AMOUNTS]){ 0 });
	return r < 0 ? r : pool_load_time(view, d->a->id.type, volume_clock_ms(d->v), &d->time);
}

/* Caps that were given during a grace have to be recalled when it ends. */
static void plan(struct ledger *l, const struct pool *p, uint64_t clock_ms)
{
	for (const struct pool_limit *of = p->limits; of < p->limits + QUOTA_AMOUNTS; of++)
		if (of->until_ms)
			l->sweep_ms = MIN(l->sweep_ms, MIN(clock_ms + SWEEP_MS, of->until_ms > clock_ms ? of->until_ms : UINT64_MAX));
}

/* The pool is loaded anew, since it knows what the store had. */
static int save(struct dealing *d)
{
	struct volume *v = d->v;
	int r = commit_txn(v, pool_save(store_view(v->store), d->time.now_ms, d->pool, &v->txn));

	plan(&v->serving->ledger, d->pool, d->time.now_ms);
	pool_release(d->pool);
	return r < 0 ? r : load(d);
}

/* ---- rounds ---- */

static void recall_done(struct volume *v, const struct errand *e, int status, const void *msg)
{
	const struct msg_quota_recall_rep *rep = msg;
	const uint64_t taken[QUOTA_AMOUNTS] = { rep ? rep->blocks : 0, rep ? rep->inodes : 0 };
	uint32_t fs = (uint32_t)e->number;

	account_answered(ledger_open(&v->serving->ledger, e->quota), fs, status < 0 ? NULL : taken);
	/* What an ask says to be taken includes promises, which have been given back now. */
	for (struct request *r = v->queues[WAIT_LEDGER]; r && status >= 0; r = r->next) {
		struct asking *k = asking_for(r, e->quota);

		if (k && k->ask.fs == fs)
			memcpy(k->ask.taken, taken, sizeof(taken));
	}
}

static void recall(struct dealing *d, uint32_t fs, bool all)
{
	struct quota_id id = d->a->id;
	struct msg_quota_recall_req m = { .type = (uint8_t)id.type, .id = id.id, .all = all };
	struct errand e = { .done = recall_done, .timeout_ms = RECALL_MS, .quota = id, .number = fs };

	for (const struct request *r = d->v->queues[WAIT_LEDGER]; r; r = r->next)
		if (asking_for(r, id) && asking_for(r, id)->ask.fs == fs)
			m.waiting = ((const struct msg_quota_ask_req *)r->msg)->ticket;
	if (account_recall(d->a, fs) && peers_call(d->v, fs, MSG_quota_recall, &m, e) < 0)
		account_answered(d->a, fs, NULL);
}

/* Before the limit is in force, any filesystem and any of its mounts may have been told that there is none. */
static void begin_round(struct dealing *d)
{
	const struct config *c = d->v->svc->config;
	bool all = !is_in_force(d->v, d->pool);

	if (!account_begin(d->a, d->pool, volume_now_ms(d->v)))
		return;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		/* Somebody else's filesystem has no server here, and counts for no limit. */
		if (config_shared_by_fs(c, fs->id) || fs->is_data)
			continue;
		if (d->a->probed ? d->a->probed == fs->id : all || pool_has_share(d->pool, fs->id))
			recall(d, fs->id, all);
	}
	d->v->serving->ledger.has_news = true;
}

/* ---- asks ---- */

void ledger_io_ask(struct request *r)
{
	const struct msg_quota_ask_req *m = r->msg;
	struct quota_id id = { (enum quota_type)m->type, m->id };
	struct volume *v = r->v;
	struct account *a;
	struct asking *k;

	if (v->fs != JUNCTION_ROOT_FS || m->type > QUOTA_GROUP) {
		request_refuse(r, -EINVAL);
		return;
	}
	a = ledger_open(&v->serving->ledger, id);
	k = r->own = malloc(sizeof(*k));
	if (!a || !k) {
		request_refuse(r, -ENOMEM);
		return;
	}
	*k = (struct asking){ id, { m->asker, { m->blocks, m->inodes }, { m->more_blocks, m->more_inodes }, m->forced }, a->nr_rounds,
			      volume_now_ms(v), false };
	a->is_asked = true;
	request_wait(r, WAIT_LEDGER);
}

static int grant(struct dealing *d, struct request *r, bool exact)
{
	const struct asking *k = r->own;
	struct msg_quota_ask_rep *rep = r->rep;
	struct pool_grant g;
	int s = pool_grant(d->pool, &k->ask, exact, &d->time, &g);

	if (!s)
		s = save(d);
	if (s < 0)
		return s;
	*rep = (struct msg_quota_ask_rep){ g.cap[QUOTA_BLOCKS],	   g.cap[QUOTA_INODES],	   g.forced[QUOTA_BLOCKS],
					   g.forced[QUOTA_INODES], g.is_all[QUOTA_BLOCKS], g.is_all[QUOTA_INODES] };
	/* Who has heard that his grace is over must not get some of it back from the next server. */
	if (exact)
		commit_txn(d->v, quota_note_clock(store_view(d->v->store), d->time.now_ms, 1, &d->v->txn));
	account_granted(d->a, store_position(d->v->store).lsn);
	reply_when_committed(r, 0);
	return 0;
}

static void complain(const struct dealing *d, struct asking *k)
{
	const struct config_fs *fs = config_fs_by_id(d->v->svc->config, d->a->silent ? d->a->silent : d->a->probed);

	if (!fs || k->was_logged || volume_now_ms(d->v) < k->came_ms + COMPLAIN_MS)
		return;
	k->was_logged = true;
	log_warn("quota", "%s %u is near a cluster-wide quota, so writes wait until filesystem %s reports its usage: see cfs status",
		 k->id.type == QUOTA_USER ? "user" : "group", k->id.id, fs->name);
}

/* They are answered in their order, for small ones would keep a large one from ever having two clean rounds; unless none can be. */
static int answer_asks(struct dealing *d, bool *ret_round)
{
	struct account *a = d->a;
	struct request *r, *next;
	int s = 0;

	a->is_asked = false;
	DL_FOREACH_SAFE(d->v->queues[WAIT_LEDGER], r, next) {
		struct asking *k = asking_for(r, a->id);
		enum ledger_verdict verdict;

		if (!k || s < 0 || (a->is_asked && !a->silent && !a->probed))
			continue;
		verdict = account_judge(a, d->pool, is_in_force(d->v, d->pool), &k->ask, k->since, d->time.now_ms);
		if (!rpc_req_conn(r->rq) || !config_fs_by_id(d->v->svc->config, k->ask.fs) || volume_now_ms(d->v) > k->came_ms + POOL_ASK_MS) {
			request_refuse(r, -EAGAIN);
		} else if (verdict == LEDGER_GRANT || verdict == LEDGER_EXACT) {
			s = grant(d, r, verdict == LEDGER_EXACT);
		} else {
			a->is_asked = true;
			*ret_round |= verdict == LEDGER_ROUND;
			complain(d, k);
		}
	}
	return s;
}

/* ---- the pump and the tick ---- */

static int deal(struct volume *v, struct account *a)
{
	POOL_SCOPE(pool);
	struct dealing d = { .v = v, .a = a, .pool = &pool };
	bool round = false;
	int r = load(&d);

	if (r < 0)
		return r;
	if (account_collect(a, &pool, volume_now_ms(v)))
		pool_counted(&pool, store_loss(v->store), &d.time);
	r = save(&d);
	if (!r)
		r = answer_asks(&d, &round);
	a->is_due = pool_has_limits(&pool) && (a->is_due || (!a->is_running && !is_in_force(v, &pool)));
	if (!r && (round || a->is_due))
		begin_round(&d);
	return r;
}

/* The answers of a round may not have reached the pool, so that round does not count. */
static void fail(struct volume *v, struct account *a, int status)
{
	struct request *r, *next;

	account_granted(a, store_position(v->store).lsn);
	a->is_asked = a->is_due = false;
	DL_FOREACH_SAFE(v->queues[WAIT_LEDGER], r, next)
		if (asking_for(r, a->id))
			reply_when_committed(r, status);
}

bool ledger_io_step(struct volume *v)
{
	if (!v->serves || !v->serving->ledger.has_news)
		return false;
	v->serving->ledger.has_news = false;
	for (struct account *a = v->serving->ledger.accounts; a; a = a->hh.next) {
		int r = deal(v, a);

		if (r < 0)
			fail(v, a, r);
	}
	return true;
}

void ledger_io_look(struct volume *v)
{
	v->serving->ledger.count_ms = 0;
}

static int look_at(struct volume *v, const struct batch_item *it, bool sweeps)
{
	struct ledger *l = &v->serving->ledger;
	uint64_t clock_ms = volume_clock_ms(v);
	struct account *a;
	POOL_SCOPE(p);
	int r = pool_decode(it, &p);
	bool is_over = sweeps && p.nr_graces;

	if (r < 0 || (is_in_force(v, &p) && !is_over))
		return r;
	plan(l, &p, clock_ms);
	a = HASH_COUNT(l->accounts) < ACCOUNTS_MAX || is_over ? ledger_open(l, p.id) : NULL;
	if (a)
		a->is_due |= is_over;
	if (!is_in_force(v, &p))
		l->count_ms = clock_ms + COUNT_MS;
	return 0;
}

/* Finds the pools that need a round though nobody asks. */
static int look(struct volume *v)
{
	struct ledger *l = &v->serving->ledger;
	bool sweeps = volume_clock_ms(v) >= l->sweep_ms;
	VIEW_SCAN(s, store_view(v->store), KEY_KIND(META_POOL), VIEW_SAME_KIND);

	l->count_ms = UINT64_MAX;
	if (sweeps)
		l->sweep_ms = UINT64_MAX;
	while (view_next(&s))
		s.err = look_at(v, &s.at, sweeps);
	return s.err;
}

void ledger_io_tick(struct volume *v)
{
	struct ledger *l = &v->serving->ledger;
	int r;

	if (v->fs != JUNCTION_ROOT_FS || !v->svc->config->cluster_quota)
		return;
	ledger_tick(l, v->serving->committed, volume_now_ms(v));
	r = volume_clock_ms(v) >= MIN(l->count_ms, l->sweep_ms) ? look(v) : 0;
	if (r >= 0)
		return;
	log_error("quota", "%s: cannot read the cluster-wide quotas: %s", v->name, strerror(-r));
	l->sweep_ms = volume_clock_ms(v) + SWEEP_MS;
}
