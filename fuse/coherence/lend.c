/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Those who wait are called from the timer only, so no caller of this file finds itself entered again. */
#include "fuse/coherence/lend.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/config/times.h"
#include "common/log.h"
#include "common/process/handle.h"
#include "fs/ops/op_row.h"
#include "fs/ops/own.h"
#include "fuse/coherence/pages.h"
#include "fuse/kernel/caller.h"
#include "fuse/coherence/loans.h"
#include "fuse/coherence/stores.h"

/*
 * A mount that is cut off recalls what late threads have made last too long. It has from the end of its freshness until another
 * server may begin, so nothing is lent so near that end that a late thread could take it after this time.
 */
enum { SPARE_MS = 5, LEFT_MIN_MS = TIME_LATE_MS - (TIME_STALE_MS - TIME_FRESH_MS) + SPARE_MS };
static_assert(TIME_FRESH_MS + LOANS_LOOK_MS + SPARE_MS < TIME_STALE_MS, "the end of freshness is noticed in time");
static_assert(LOANS_LIMIT_MS + TIME_DROP_PAGES_MS < TIME_REVOKE_MS, "loans and pages are ended one after the other");

/* With less freshness than this, the next look of the timer could be too late to renew it before lending stops. */
enum { RENEW_MS = LEFT_MIN_MS + LOANS_LOOK_MS + SPARE_MS };

/* The timeout of a long loan. Path walks wait so long after a restart of the daemon. */
enum { LONG_MS = 3000 };

enum { PLACES = 509, NS_PER_MS = 1000000 };

struct lender {
	struct fstree *t;
	struct loans *loans;
	uv_timer_t timer;
	uint64_t due_ms;	     /* of the timer; UINT64_MAX: it is off */
	uint64_t tick_ns;	     /* the kernel's; 0: nothing is lent */
	uint64_t inherited_until_ms; /* so long an earlier daemon's loans may last */
	uint64_t used_until_ms;	     /* so long the tree counts as being in use */
	struct client_op renewal;    /* under way while it has a request */
	struct msg_statfs_req question;
	/* By walk_hash(). */
	struct recent *dirs;	      /* which directory a name has led to */
	uint64_t missed[PLACES];      /* names that were not found */
	uint32_t nr_changing[PLACES]; /* our changes of names that are at the server */
};

struct waiter {
	struct loans_waiter w; /* first */
	mailbox_fn go;
	void *ctx;
};

/* A name that the notifier is at. */
struct notice {
	struct lender *ld;
	struct loan_id id;
	uint64_t ticket;
	char name[];
};

/* The loop's own idea of the time is as old as its turn, which can be long. */
static uint64_t now_ms(void *ctx)
{
	struct lender *ld = ctx;

	uv_update_time(ld->t->loop);
	return uv_now(ld->t->loop);
}

static void on_timer(uv_timer_t *timer);

static void arm(struct lender *ld)
{
	uint64_t ms = loans_next_turn(ld->loans), now = uv_now(ld->t->loop);

	if (ms > LOANS_LOOK_MS && now < ld->used_until_ms)
		ms = LOANS_LOOK_MS;
	if (ms == UINT64_MAX || now + ms >= ld->due_ms)
		return;
	ld->due_ms = now + ms;
	uv_timer_start(&ld->timer, on_timer, ms, 0);
}

static void on_renewed(struct client_op *op, int status, const void *rep)
{
	(void)status;
	(void)rep;
	op->req = NULL;
}

/* Answers from memory do not renew the freshness. Any answer of the server does, and statfs takes no token from anybody. */
static void keep_fresh(struct lender *ld)
{
	uint32_t left = client_fresh_for(ld->t->client);

	if (!left || left >= RENEW_MS || ld->renewal.req)
		return;
	ld->question.ino = FUSE_ROOT_ID;
	ld->renewal = (struct client_op){ .type = MSG_statfs, .req = &ld->question, .done = on_renewed, .core.overtakes = true };
	client_submit(ld->t->client, &ld->renewal);
}

static void on_timer(uv_timer_t *timer)
{
	struct lender *ld = timer->data;
	uint64_t now = now_ms(ld);

	if (now < ld->used_until_ms)
		keep_fresh(ld);
	loans_turn(ld->loans);
	if (!client_is_fresh(ld->t->client))
		loans_recall_all(ld->loans, now + SPARE_MS);
	for (struct waiter *w; (w = (struct waiter *)loans_ready(ld->loans)); free(w))
		w->go(w->ctx);
	ld->due_ms = UINT64_MAX;
	arm(ld);
}

/* ---- what the core asks for ---- */

static bool went_on(void *ctx, uint32_t thread, bool first, uint64_t *mark)
{
	(void)ctx;
	return caller_went_on(thread, first, mark);
}

static void gave_up(void *ctx, uint64_t ino)
{
	pages_warn_of_stale(((struct lender *)ctx)->t, ino, "it got no processor time, so this machine is overloaded");
}

static bool end_attr(void *ctx, const struct loan_id *id)
{
	struct fstree *t = ((struct lender *)ctx)->t;
	const struct vnode *in;

	vnode_notified(t->vnodes, id->ino, uv_now(t->loop));
	if (inval_attr(t->m->inval, id->number))
		return true;
	in = vnode_find(t->vnodes, id->ino);
	return !in || !in->nr_lookups;
}

static void on_name_ended(void *ctx)
{
	struct notice *n = ctx;

	loans_name_ended(n->ld->loans, &n->id, n->ticket);
	arm(n->ld);
	n->ld->t->nr_users--;
	free(n);
}

/* With an old kernel, or without memory, the loan runs out. */
static void end_name(void *ctx, const struct loan_id *id, uint64_t ticket)
{
	struct lender *ld = ctx;
	struct mount *m = ld->t->m;
	struct notice *n = channel_expires_names(m->channel) ? malloc(sizeof(*n) + strlen(id->name) + 1) : NULL;

	if (!n)
		return;
	*n = (struct notice){ ld, { id->ino, id->number, n->name }, ticket };
	strcpy(n->name, id->name);
	if (inval_name(m->inval, id->number, n->name, on_name_ended, n) < 0)
		free(n);
	else
		ld->t->nr_users++;
}

/* ---- lending ---- */

void lend_heard(struct request *rq)
{
	if (!channel_caller_waits(rq->t->m->channel))
		return;
	rq->t->lender->used_until_ms = uv_now(rq->t->loop) + TIME_FRESH_MS;
	loans_heard(rq->t->lender->loans, request_thread(rq));
	arm(rq->t->lender);
}

/* A path walk passes the root directory even without a server (fstree_note_guess()), so names in it are not lent for long. */
static bool may_be_long(struct fstree *t, uint64_t ino, const struct wire_attr *attr)
{
	if (!t->m->conf.long_cache || ino == FUSE_ROOT_ID || (attr && !S_ISREG(attr->mode) && !S_ISLNK(attr->mode)))
		return false;
	return loans_is_quiet(t->lender->loans, ino);
}

/* The kernel rounds a timeout up to its ticks, and takes the last of them for good, too. */
static double lend(struct fstree *t, const struct request *rq, const struct loan_id *id, struct loan_terms terms)
{
	struct lender *ld = t->lender;
	bool lent;

	uv_update_time(t->loop);
	terms.thread = request_thread(rq);
	terms.ms = client_fresh_for(t->client);
	if (!ld->tick_ns || terms.ms < LEFT_MIN_MS)
		return 0;
	if (terms.is_long)
		terms.ms = LONG_MS;
	lent = loans_lend(ld->loans, id, &terms);
	arm(ld);
	return lent ? (double)((uint64_t)terms.ms * NS_PER_MS - 2 * ld->tick_ns) / 1e9 : 0;
}

/* A directory that has just moved needs the kernel's next request, which shows whether it could follow (walk.h). */
static bool is_held(struct fstree *t, const struct vnode *in, const struct wire_attr *attr)
{
	struct wire_attr held;

	if ((in && in->place.moved_by) || (attr->ino == FUSE_ROOT_ID && t->root_guessed))
		return false;
	return cache_get_attr(t->cache, attr->ino, &held) && held.change == attr->change;
}

double lend_attr(struct request *rq, const struct wire_attr *attr, fuse_ino_t number)
{
	struct fstree *t = rq->t;
	const struct vnode *in = vnode_find(t->vnodes, attr->ino);

	if (rq->keeps_pages || !is_held(t, in, attr) || inval_is_asking(t->m->inval, request_thread(rq)))
		return 0;
	/* While the pages or the size of an open file are being put right, each read(2) has to ask (pages.h). */
	if (in && (in->dropping || in->revoke || (in->nr_opens && in->kernel_size != attr->size)))
		return 0;
	if (in && stores_may_fill_holes(in, attr))
		return 0;
	return lend(t, rq, &(struct loan_id){ attr->ino, number, "" },
		    (struct loan_terms){ .first = rq->plus || (*rq->name && in && in->nr_lookups == 1),
					 .is_long = !(in && in->nr_opens) && may_be_long(t, attr->ino, attr),
					 .change = attr->change,
					 .listing = cache_listed_in(t->cache, attr->ino) });
}

/* Most names that are not found are made next, and then a loan would only shut their directory. */
static bool is_missed_again(struct lender *ld, uint64_t hash)
{
	bool again = ld->missed[hash % PLACES] == hash;

	ld->missed[hash % PLACES] = hash;
	return again;
}

/* The kernel drops the pages of a file that has changed before it notes the name's timeout, and that can take any time. */
static bool drops_pages(const struct vnode *in, const struct wire_attr *attr)
{
	return S_ISREG(attr->mode) && vnode_was_known(in) && in->kernel_change != attr->change;
}

/* Does a name of INO in the tree T lead to what the reply says? That of a junction leads to the root of another tree. */
static bool leads_to(struct fstree *t, uint64_t ino, const struct request *rq, const struct wire_attr *attr)
{
	struct wire_attr junction;

	if (t == rq->t)
		return ino == (attr ? attr->ino : 0);
	return cache_get_attr(t->cache, ino, &junction) && junction_target(junction.mode, junction.rdev) == rq->t->fs;
}

/* An rmdir(2) may still be on its way with the directory that had the name before, and walk_seen() has to tell that one. */
static bool was_other_dir(struct lender *ld, uint64_t hash, const struct wire_attr *attr)
{
	uint64_t now = uv_now(ld->t->loop);

	if (attr && S_ISDIR(attr->mode))
		recent_note(ld->dirs, hash, attr->ino, now);
	return recent_others(ld->dirs, hash, attr ? attr->ino : 0, now > TIME_WALK_MS ? now - TIME_WALK_MS : 0);
}

double lend_name(struct request *rq, const struct wire_attr *attr)
{
	struct fstree *t = fstree_of(rq->freq, rq->parent);
	const struct vnode *in = attr ? vnode_find(rq->t->vnodes, attr->ino) : NULL;
	uint64_t dir, hash, ino = 0;
	double timeout;

	/* The directory of a junction can be destroyed with its filesystem while the look-up waits in another tree. */
	if (!t)
		return 0;
	dir = fstree_ino(t, rq->parent);
	hash = walk_hash(dir, rq->name);
	if (was_other_dir(t->lender, hash, attr) || lend_is_changing(t, dir, rq->name))
		return 0;
	if (cache_get_name(t->cache, dir, rq->name, &ino) == CACHE_UNKNOWN || !leads_to(t, ino, rq, attr))
		return 0;
	/* By the token for the attributes the server knows that somebody here may be on the way to the inode. */
	if (attr ? !is_held(rq->t, in, attr) || (drops_pages(in, attr) && !rq->keeps_pages) : !is_missed_again(t->lender, hash))
		return 0;
	/* A kernel that cannot expire a name would keep its directory shut until the loan has run out. */
	timeout = lend(t, rq, &(struct loan_id){ dir, rq->parent, rq->name },
		       (struct loan_terms){ .is_long = channel_expires_names(t->m->channel) && may_be_long(t, dir, attr) });
	if (timeout > 0)
		walk_told_all(t->walks, dir, rq->name, ino);
	return timeout;
}

bool lend_needs_renewal(struct fstree *t)
{
	uv_update_time(t->loop);
	return t->lender->tick_ns && client_fresh_for(t->client) < LEFT_MIN_MS + SPARE_MS;
}

bool lend_may_list(struct request *rq, uint64_t ino, struct wire_attr *ret_attr)
{
	struct fstree *t = rq->t;
	const struct vnode *in = vnode_find(t->vnodes, ino);
	uint64_t held;

	if (!fstree_cached_attr(t, ino, ret_attr) || S_ISDIR(ret_attr->mode))
		return false;
	if (cache_get_name(t->cache, rq->ino, rq->name, &held) != CACHE_PRESENT || held != ino)
		return false;
	/* A drop of pages would delay the rest of the listing. */
	if (in && (in->nr_opens || (S_ISREG(ret_attr->mode) && in->kernel_change != ret_attr->change)))
		return false;
	return !lend_is_changing(t, rq->ino, rq->name);
}

/* ---- this mount's own changes ---- */

static void on_attr_changed(void *ctx, uint64_t ino, uint64_t change)
{
	struct lender *ld = ctx;

	loans_attr_changed(ld->loans, ino, change);
	arm(ld);
}

void lend_end_attr(struct fstree *t, uint64_t ino)
{
	on_attr_changed(t->lender, ino, UINT64_MAX);
}

static size_t changed_names(const struct request *rq, struct loan_id ret[OP_NAMES_MAX])
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);
	size_t n;

	for (n = 0; n < OP_NAMES_MAX && needs.names[n].parent; n++)
		ret[n] = (struct loan_id){ needs.names[n].parent, n ? rq->new_parent : rq->parent, needs.names[n].entry };
	return n;
}

int lend_change_begins(struct request *rq)
{
	struct lender *ld = rq->t->lender;
	struct loan_id names[OP_NAMES_MAX];
	size_t n = changed_names(rq, names);
	int r = n ? loans_change_begins(ld->loans, request_thread(rq), names, n) : 0;

	for (size_t i = 0; i < n && !r; i++)
		ld->nr_changing[walk_hash(names[i].ino, names[i].name) % PLACES]++;
	arm(ld);
	return r;
}

bool lend_is_changing(const struct fstree *t, uint64_t dir, const char *name)
{
	return t->lender->nr_changing[walk_hash(dir, name) % PLACES];
}

static bool grants_names(const struct request *rq, const void *rep, uint64_t dir)
{
	const struct op_outcome outcome = op_outcome(rq->op.type, &rq->msg, rep);

	for (size_t i = 0; i < OP_GRANTS_MAX; i++)
		if (outcome.grants[i].ino == dir && *outcome.grants[i].tokens & TOKEN_NAMES)
			return true;
	return false;
}

void lend_change_ends(struct request *rq, int status, const void *rep)
{
	struct lender *ld = rq->t->lender;
	struct loan_id names[OP_NAMES_MAX];
	size_t n = changed_names(rq, names);
	bool granted = true;

	if (!n)
		return;
	for (size_t i = 0; i < n; i++) {
		ld->nr_changing[walk_hash(names[i].ino, names[i].name) % PLACES]--;
		granted &= status < 0 || grants_names(rq, rep, names[i].ino);
	}
	loans_change_ends(ld->loans, request_thread(rq), granted);
	arm(ld);
}

/* ---- waiting ---- */

static int wait_for(struct lender *ld, bool must, struct loans_waiter what, mailbox_fn go, void *ctx)
{
	struct waiter *w = must ? malloc(sizeof(*w)) : NULL;

	if (w) {
		*w = (struct waiter){ .w = what, .go = go, .ctx = ctx };
		loans_wait(ld->loans, &w->w);
	}
	arm(ld);
	return must && !w ? -ENOMEM : must;
}

static int wait_if(struct lender *ld, bool must, uint64_t dir, mailbox_fn go, void *ctx)
{
	return wait_for(ld, must, (struct loans_waiter){ .dir = dir }, go, ctx);
}

static int wait_for_inherited(struct lender *ld, uint64_t ino, mailbox_fn go, void *ctx)
{
	return wait_for(ld, true, (struct loans_waiter){ .dir = ino, .for_inherited = true }, go, ctx);
}

int lend_recall(struct fstree *t, uint64_t ino, uint32_t tokens, mailbox_fn go, void *ctx)
{
	return wait_if(t->lender, loans_recall(t->lender->loans, ino, tokens), 0, go, ctx);
}

int lend_recall_batch(struct fstree *t, struct wire_blob batch, mailbox_fn go, void *ctx)
{
	struct wire_handover h;
	bool must = false;

	while (own_next_handover(&batch, &h) > 0)
		must |= loans_recall(t->lender->loans, h.ino, h.tokens);
	return wait_if(t->lender, must, 0, go, ctx);
}

int lend_recall_all(struct fstree *t, mailbox_fn go, void *ctx)
{
	return wait_if(t->lender, loans_recall_all(t->lender->loans, 0), 0, go, ctx);
}

int lend_enter(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	return wait_if(t->lender, loans_is_shut(t->lender->loans, ino), ino, go, ctx);
}

int lend_enter_again(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	return t->m->conf.long_cache ? lend_enter(t, ino, go, ctx) : 0;
}

int lend_open(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	if (!t->m->conf.long_cache)
		return 0;
	return wait_if(t->lender, loans_recall_long(t->lender->loans, ino), 0, go, ctx);
}

int lend_outlast_name(struct fstree *t, uint64_t dir, const char *name, mailbox_fn go, void *ctx)
{
	uint64_t until_ms = loans_name_until(t->lender->loans, dir, name);

	return wait_for(t->lender, until_ms, (struct loans_waiter){ .dir = dir, .until_ms = until_ms }, go, ctx);
}

int lend_outlast_inherited(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	return loans_has_inherited(t->lender->loans) ? wait_for_inherited(t->lender, ino, go, ctx) : 0;
}

uint64_t lend_wind_up(struct fstree *t)
{
	struct lender *ld = t->lender;
	bool usable = loans_recall_all(ld->loans, 0);
	uint64_t now = now_ms(ld);

	arm(ld);
	return now < ld->inherited_until_ms ? ld->inherited_until_ms - now : usable;
}

/* ---- life ---- */

int lend_start(struct fstree *t)
{
	static const struct loans_host host = { now_ms, went_on, end_attr, end_name, gave_up };
	struct lender *ld = calloc(1, sizeof(*ld));

	if (!ld)
		return -ENOMEM;
	if (recent_new(&ld->dirs) < 0 || loans_new(&host, ld, &ld->loans) < 0) {
		recent_free(ld->dirs);
		free(ld);
		return -ENOMEM;
	}
	ld->t = t;
	ld->due_ms = UINT64_MAX;
	ld->tick_ns = caller_tick_ns();
	if (!ld->tick_ns)
		log_warn("mount", "%s is slower than it could be: this kernel has no /proc/PID/schedstat (CONFIG_SCHED_INFO)",
			 t->m->conf.dir);
	if (t->kept->was_open)
		ld->inherited_until_ms = now_ms(ld) + TIME_FRESH_MS + TIME_LATE_MS;
	if (t->kept->was_open && t->m->conf.long_cache)
		loans_inherit(ld->loans, LONG_MS + LOANS_LIMIT_MS);
	uv_timer_init(t->loop, &ld->timer);
	ld->timer.data = t->lender = ld;
	cache_watch(t->cache, on_attr_changed, ld);
	return 0;
}

void lend_stop(struct fstree *t)
{
	if (!t->lender)
		return;
	cache_watch(t->cache, NULL, NULL);
	recent_free(t->lender->dirs);
	for (struct loans_waiter *w = loans_free(t->lender->loans), *next; w; w = next) {
		next = w->next;
		free(w);
	}
	uv_close((uv_handle_t *)&t->lender->timer, handle_free_owner);
}
