/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One notification at a time for each inode; what comes up meanwhile makes another one follow. All on the loop but for the
 * notifications themselves, which can block: behind a READ, which the server answers at once while it takes the contents
 * back, or behind a write(2) that holds a page and waits for another mount's tokens. For that one nobody waits,
 * unless TOKEN_STORE goes: no other mount has a token then that a write could wait for.
 */
#include "fuse/coherence/pages.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/client/confwatch.h"
#include "common/log.h"
#include "common/process/handle.h"
#include "fuse/coherence/append.h"
#include "fuse/coherence/late_size.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/inval.h"
#include "fuse/state/request.h"
#include "wire/fileop.h"

/* Processes that fault pages in as fast as they are dropped do not keep a revoke for ever; while they do, what they read is current. */
enum { PASSES_MAX = 100 };
/* Nor does anything else, but pages being written back: less than the server's patience. */
enum { LIMIT_MS = TIME_DROP_PAGES_MS };
/* The server's patience begins anew with each such WRITE, and ours when we send it. */
enum { AFTER_WRITE_MS = 700 };
static_assert(AFTER_WRITE_MS + 250 < TIME_REVOKE_MS, "a late timer does not get the mount fenced");

/*
 * Nodes that read a file which they have open for writing take TOKEN_STORE from each other, and the
 * revoke can come with the answer. After so many READs in a row whose pages were dropped at once,
 * the next revoke leaves the reader this long to copy them.
 */
enum { LOST_READS_MAX = 2, GRACE_MS = 3 };

/* How often is looked whether a write(2) has sent its last part. */
enum { RECORD_MS = 2 };

/* How soon is the kernel told again of an inode that it does not have yet. */
enum { AGAIN_MS = 1 };
/* A notification that takes longer waits for a page. */
enum { STUCK_MS = 10 };
/* So long a notice of growth waits behind a READ, which may wait for the writer in turn. */
enum { BEHIND_READ_MS = 150 };
/* So often the kernel is made to ask for a size while programs keep it from believing the answer. */
enum { ASKS_MAX = 3 };
/* So often a READ finds that the kernel still has too large a size before it is answered all the same. A revoke may wait for it. */
enum { CUTS_MAX = 100 };
/* A kernel that has ignored so many answers in a row takes no size at all: a program here writes, and may wait for the READ. */
enum { IGNORED_MAX = 5 };

enum { WARN_MS = 10000 };

/* So long after a revoke its pages are not worth having. */
enum { CONTENDED_MS = 1000 };

/* Each has a deadline of its own, as it has at the server. */
struct revoke {
	struct revoke *next; /* an earlier one of the same inode */
	struct mount *m;
	struct fstree *t;
	uint64_t ino;
	mailbox_fn done, late;
	void *ctx;
	bool stores;  /* TOKEN_STORE goes: that of a record being written, maybe */
	bool extends; /* The server waits longer while WRITEs arrive. */
	bool in_grace; /* The pages are not being dropped yet. */
	bool dropped; /* the kernel has no pages any more */
	unsigned passes;
	uint64_t since_ms; /* when it came, or the last of those WRITEs was sent */
	uint64_t deadline_ms;
	uv_timer_t timer;
};

/* What the notifier was asked to do. */
struct notice {
	struct fstree *t;
	uint64_t ino, loose;
	uint64_t clean_serial;
};

struct growth {
	struct growth *prev, *next; /* in t->growths, if it has a number */
	uint64_t number;
	struct mount *m;
	struct fstree *t;
	uint64_t ino, size, since_ms;
	uint64_t outdated_ms; /* when `size` was lowered too late for the notifier; 0: never */
	bool known, may_be_cut;
	bool peeking, told; /* Whichever of the two ends last frees it. */
	uint64_t peeked;    /* the kernel's size */
	mailbox_fn done;
	void *ctx;
	uv_timer_t timer;
};

/* The mount is gone, and its trees with it. The notifier drops what it was asked for then, so who waits for it keeps a timer running. */
static bool is_over(const struct mount *m, uv_timer_t *timer)
{
	if (!m->inval)
		uv_close((uv_handle_t *)timer, handle_free_owner);
	return !m->inval;
}

bool pages_can_merge(const struct fstree *t)
{
	return t->m->watch && confwatch_config(t->m->watch)->level >= FILEOP_LEVEL_MERGE;
}

/* The pages that came during the revoke do not count: they have clean copies. */
static bool is_late(const struct vnode *in, const struct revoke *rv)
{
	return rv->late && rv->extends && in->nr_mappable && in->nr_drops_old;
}

static void warn_of_haste(struct vnode *in, const struct revoke *rv, const char *what)
{
	struct fstree *t = rv->t;

	if (uv_now(t->loop) < t->warn_of_haste_at_ms)
		return;
	t->warn_of_haste_at_ms = uv_now(t->loop) + WARN_MS;
	log_warn("mount", "cannot make other nodes wait any longer for inode %" PRIu64 " of filesystem %u: %s", in->ino, t->fs, what);
}

void pages_warn_of_stale(struct fstree *t, uint64_t ino, const char *why)
{
	if (uv_now(t->loop) < t->warn_of_stale_at_ms)
		return;
	t->warn_of_stale_at_ms = uv_now(t->loop) + WARN_MS;
	log_warn("mount", "a program may have missed another node's change of inode %" PRIu64 " of filesystem %u: %s", ino, t->fs, why);
}

static void finish(struct vnode *in, struct revoke *rv)
{
	bool late = is_late(in, rv);

	if (late)
		warn_of_haste(in, rv, "they see the stores into its mappings only when the kernel has written those back");
	LL_DELETE(in->revoke, rv);
	in->nr_revoked++;
	rv->t->nr_users--;
	(late ? rv->late : rv->done)(rv->ctx);
	uv_close((uv_handle_t *)&rv->timer, handle_free_owner);
}

static void on_timer(uv_timer_t *timer);

/* No other mount may write before the last part of a record. */
static void finish_or_wait(struct vnode *in, struct revoke *rv)
{
	uint64_t now = uv_now(rv->m->loop);
	uint64_t wait_ms = rv->dropped ? RECORD_MS : rv->deadline_ms - now;

	if (now >= rv->deadline_ms && rv->stores && append_goes_on(rv->t, in))
		warn_of_haste(in, rv, "they may append between the parts of a write that has stalled");
	/* The drop is stuck at a READ, which may wait long for an object. read(2) waits for the drop, but a mapping cannot. */
	if (now >= rv->deadline_ms && !rv->dropped && in->nr_io && !is_late(in, rv)) {
		in->nr_drops_owed = 2;
		warn_of_haste(in, rv, "mappings here may show old contents until a slow read of the file has ended");
	}
	if (now >= rv->deadline_ms || (rv->dropped && !(rv->stores && append_goes_on(rv->t, in))))
		finish(in, rv);
	else
		uv_timer_start(&rv->timer, on_timer, wait_ms, 0);
}

static void on_timer(uv_timer_t *timer)
{
	struct revoke *rv = timer->data;

	if (!is_over(rv->m, timer))
		finish_or_wait(vnode_find(rv->t->vnodes, rv->ino), rv);
}

static void start(struct fstree *t, struct vnode *in);

/* Only a revoke that is alone can be in its grace. */
static void end_grace(struct vnode *in)
{
	struct revoke *rv = in->revoke;
	uint64_t now;

	if (!rv || !rv->in_grace)
		return;
	now = uv_now(rv->m->loop);
	rv->in_grace = false;
	uv_timer_start(&rv->timer, on_timer, MAX(rv->deadline_ms, now) - now, 0);
	start(rv->t, in);
}

static void on_grace_timer(uv_timer_t *timer)
{
	struct revoke *rv = timer->data;

	if (!is_over(rv->m, timer))
		end_grace(vnode_find(rv->t->vnodes, rv->ino));
}

static void answer(struct vnode *in)
{
	struct revoke *rv, *next;

	end_grace(in);
	LL_FOREACH_SAFE(in->revoke, rv, next) {
		rv->dropped = true;
		finish_or_wait(in, rv);
	}
}

/* The drop that is under way may be older than the revoke, so the next one counts too. */
static void answer_before_drop(struct vnode *in)
{
	if (in->revoke)
		in->nr_drops_owed = 2;
	answer(in);
}

/* A write(2) may hold a page and wait for another mount, which waits for our answer. With TOKEN_STORE it waits for nobody. */
static void make_way_for_write(struct vnode *in)
{
	for (const struct revoke *rv = in->revoke; rv; rv = rv->next)
		if (rv->extends)
			return;
	answer_before_drop(in);
}

/* A drop has to follow. */
static void note_old_pages(struct vnode *in)
{
	in->nr_drops_old = in->dropping ? 2 : 1;
	in->has_store_pages = in->is_renewed = false;
}

static void on_dropped(void *ctx)
{
	struct notice *n = ctx;
	struct fstree *t = n->t;
	struct vnode *in = vnode_find(t->vnodes, n->ino);
	bool all = in->nr_loose == n->loose;

	clean_dropped(&t->clean, &in->mapped.clean, n->clean_serial);
	free(n);
	t->nr_users--;
	in->dropping = in->void_pages = false;
	if (in->nr_drops_old)
		in->nr_drops_old--;
	if (in->nr_drops_owed)
		in->nr_drops_owed = all ? 0 : in->nr_drops_owed - 1;
	if (all)
		cache_pages_dropped(t->cache, in->ino);
	if (in->revoke && (all || ++in->revoke->passes == PASSES_MAX))
		answer(in);
	if (!all)
		start(t, in);
	vnode_settle(t->vnodes, in);
}

static void start(struct fstree *t, struct vnode *in)
{
	struct notice *n;

	if (in->dropping || !t->m->inval)
		return;
	n = malloc(sizeof(*n));
	if (!n) {
		answer(in); /* as if the notification had failed */
		return;
	}
	*n = (struct notice){ .t = t, .ino = in->ino, .loose = in->nr_loose, .clean_serial = t->clean.serial };
	in->dropping = true;
	t->nr_users++;
	inval_pages(t->m->inval, fstree_fuse_ino(t, in->ino), on_dropped, n);
}

void pages_drop(struct fstree *t, struct vnode *in)
{
	in->nr_loose++;
	start(t, in);
}

/* Without a token the kernel was told before. Told again, it would ignore the attributes that a read(2) under way waits for. */
void pages_lost(struct fstree *t, struct vnode *in)
{
	if (!in->has_store_pages && !cache_pages_granted(t->cache, in->ino))
		return;
	note_old_pages(in);
	pages_drop(t, in);
}

void pages_note_renewed(struct fstree *t, struct client_op *op)
{
	const struct op_needs needs = op_needs(op->type, op->req);
	uint32_t *flags = (uint32_t *)needs.renewal.field, flag = needs.renewal.bit;
	const struct vnode *in;

	if (!flags)
		return;
	in = vnode_find(t->vnodes, needs.inodes[0].ino);
	*flags = in && !in->nr_drops_old ? *flags | flag : *flags & ~flag;
}

void pages_filled(struct fstree *t, struct vnode *in, bool kept)
{
	bool in_grace = in->revoke && in->revoke->in_grace;

	if (kept || in_grace || !in->revoke)
		in->nr_lost_reads = 0;
	else if (in->nr_lost_reads < LOST_READS_MAX)
		in->nr_lost_reads++;
	/* During the grace nobody else changes the file, and its end drops all pages. */
	if (!kept && !in_grace)
		pages_drop(t, in);
}

static bool has_starving_reader(const struct vnode *in)
{
	return in->nr_lost_reads == LOST_READS_MAX && in->nr_io && !in->nr_writes &&
	       !in->dropping && !in->revoke;
}

static void revoke_pages(struct vnode *in, const struct revoke *what)
{
	struct fstree *t = what->t;
	/* Pages of files that are not open are dropped when they are opened. */
	struct revoke *rv = in->nr_opens && t->m->inval ? malloc(sizeof(*rv)) : NULL;

	in->revoked_ms = uv_now(t->loop);
	end_grace(in);
	if (rv) {
		*rv = *what;
		rv->in_grace = has_starving_reader(in);
		if (rv->extends)
			note_old_pages(in);
		rv->m = t->m;
		rv->ino = in->ino;
		rv->since_ms = uv_now(t->loop);
		rv->deadline_ms = rv->since_ms + LIMIT_MS;
		LL_PREPEND(in->revoke, rv);
		t->nr_users++;
		uv_timer_init(t->loop, &rv->timer);
		rv->timer.data = rv;
		if (rv->in_grace) {
			in->nr_loose++;
			uv_timer_start(&rv->timer, on_grace_timer, GRACE_MS, 0);
			return;
		}
		uv_timer_start(&rv->timer, on_timer, LIMIT_MS, 0);
		if (in->nr_writes)
			make_way_for_write(in);
	} else {
		while (in->revoke)
			finish(in, in->revoke);
		in->nr_revoked++;
		what->done(what->ctx);
	}
	if (in->nr_opens)
		pages_drop(t, in);
}

void pages_revoke(struct fstree *t, struct vnode *in, uint32_t tokens, mailbox_fn done, void *ctx)
{
	pages_revoke_or_late(t, in, tokens, done, NULL, ctx);
}

void pages_revoke_or_late(struct fstree *t, struct vnode *in, uint32_t tokens, mailbox_fn done, mailbox_fn late, void *ctx)
{
	struct revoke rv = { .t = t, .done = done, .late = late, .ctx = ctx };

	rv.stores = rv.extends = tokens & TOKEN_STORE;
	revoke_pages(in, &rv);
}

/* Pages that are not written back in time are not lost: TOKEN_STORE outlives the server. */
void pages_recall(struct fstree *t, struct vnode *in, mailbox_fn done, void *ctx)
{
	revoke_pages(in, &(struct revoke){ .t = t, .done = done, .ctx = ctx, .stores = true });
}

void pages_write_sent(struct fstree *t, uint64_t ino, bool is_write_back)
{
	struct vnode *in = vnode_find(t->vnodes, ino);

	if (!in || !(is_write_back || in->record.under_way))
		return;
	for (struct revoke *rv = in->revoke; rv; rv = rv->next) {
		if (!rv->extends)
			continue;
		rv->since_ms = uv_now(t->loop);
		rv->deadline_ms = rv->since_ms + AFTER_WRITE_MS;
	}
}

bool pages_revoke_is_slow(const struct fstree *t, const struct vnode *in)
{
	for (const struct revoke *rv = in->revoke; rv; rv = rv->next)
		if (rv->extends && uv_now(t->loop) >= rv->since_ms + LIMIT_MS / 2)
			return true;
	return false;
}

bool pages_contended(const struct fstree *t, const struct vnode *in)
{
	return in->revoked_ms && uv_now(t->loop) < in->revoked_ms + CONTENDED_MS;
}

void pages_record_ended(struct vnode *in)
{
	struct revoke *rv, *next;

	LL_FOREACH_SAFE(in->revoke, rv, next)
		if (rv->dropped)
			finish(in, rv);
}

void pages_write_begins(struct vnode *in)
{
	in->nr_writes++;
	make_way_for_write(in);
}

void pages_truncation_begins(struct vnode *in, uint32_t thread)
{
	in->truncation = (struct vnode_truncation){ .under_way = true, .thread = thread };
}

void pages_truncation_ends(const struct fstree *t, struct vnode *in)
{
	in->truncation.under_way = false;
	in->truncation.until_ms = uv_now(t->loop) + (in->truncation.thread ? LIMIT_MS : STUCK_MS);
}

static bool is_truncating(const struct fstree *t, struct vnode *in)
{
	struct vnode_truncation *cut = &in->truncation;

	if (cut->until_ms && (uv_now(t->loop) >= cut->until_ms || (cut->thread && caller_went_on(cut->thread, false, &cut->mark))))
		cut->until_ms = 0;
	return cut->under_way || cut->until_ms;
}

/* Would a thread that has yet to take its reply replace SIZE in the kernel? */
static bool would_be_undone(const struct fstree *t, struct vnode *in, uint64_t size)
{
	return late_size_may_undo(in, size, uv_now(t->loop)) && late_size_is_pending(in, uv_now(t->loop));
}

static bool would_be_raised(const struct fstree *t, struct vnode *in, uint64_t size)
{
	return size < in->late.size && would_be_undone(t, in, size);
}

static void tell_growth(struct growth *g);

static void answer_growth(struct growth *g)
{
	mailbox_fn done = g->done;

	g->done = NULL;
	if (done)
		done(g->ctx);
}

static void free_growth_if_idle(struct growth *g)
{
	if (!g->told || g->peeking)
		return;
	g->t->nr_users--;
	uv_close((uv_handle_t *)&g->timer, handle_free_owner);
}

static void on_growth_timer(uv_timer_t *timer)
{
	struct growth *g = timer->data;

	if (!is_over(g->m, timer))
		tell_growth(g);
}

/*
 * The kernel may have been given the inode by a reply that the program it is for has not got to yet. That one has the older size,
 * and a mapping made next would end there.
 */
static void on_told(void *ctx)
{
	struct growth *g = ctx;
	struct vnode *in = vnode_find(g->t->vnodes, g->ino);

	if (!g->known && g->size && in && in->nr_lookups && uv_now(g->t->loop) < g->since_ms + LIMIT_MS) {
		uv_timer_start(&g->timer, on_growth_timer, AGAIN_MS, 0);
		return;
	}
	if (!g->known && in)
		in->kernel_size = VNODE_SIZE_UNSURE;
	if (g->number && g->m->inval)
		DL_DELETE(g->t->growths, g);
	answer_growth(g);
	g->told = true;
	free_growth_if_idle(g);
}

static void on_growth_peeked(void *ctx)
{
	struct growth *g = ctx;

	g->peeking = false;
	if (g->peeked >= g->size)
		answer_growth(g);
	free_growth_if_idle(g);
}

/*
 * A READ may hold the page and wait for the end of the very record that has made the file grow.
 * The kernel takes the size before it waits for the page, unless the notice has not had its turn.
 */
static void look_behind_read(struct growth *g)
{
	uint64_t ino = fstree_fuse_ino(g->t, g->ino);

	if (uv_now(g->t->loop) >= g->since_ms + BEHIND_READ_MS) {
		answer_growth(g);
	} else if (!g->peeking) {
		g->peeking = true;
		inval_peek(g->m->inval, ino, &g->peeked, on_growth_peeked, g);
	}
}

/*
 * A write(2) here may hold the page and wait for the other mount in turn, and so may a READ that waits for a truncation. Then the
 * server is answered before the kernel knows; the reply to the truncation brings it the newest size.
 */
static void on_growth_stuck(uv_timer_t *timer)
{
	struct growth *g = timer->data;
	const struct vnode *in;

	if (is_over(g->m, timer))
		return;
	uv_timer_start(timer, on_growth_stuck, STUCK_MS, 0);
	in = vnode_find(g->t->vnodes, g->ino);
	if (!in || !g->done)
		return;
	if (in->nr_writes || in->truncation.under_way)
		answer_growth(g);
	else if (in->nr_io && !g->may_be_cut)
		look_behind_read(g);
}

static void tell_growth(struct growth *g)
{
	struct vnode *in = vnode_find(g->t->vnodes, g->ino);

	if (in && g->size > in->late.size && would_be_undone(g->t, in, g->size)) {
		in->kernel_size = VNODE_SIZE_UNSURE;
		uv_timer_start(&g->timer, on_growth_timer, AGAIN_MS, 0);
		return;
	}
	uv_timer_start(&g->timer, on_growth_stuck, STUCK_MS, 0);
	inval_grown(g->t->m->inval, fstree_fuse_ino(g->t, g->ino), g->size, &g->known, on_told, g);
}

/* The question waits for pages as the notice of growth does, so it needs the same way out. */
static void tell_cut(struct growth *g, struct vnode *in)
{
	g->known = true;
	uv_timer_start(&g->timer, on_growth_stuck, STUCK_MS, 0);
	if (!pages_tell_size(g->t, in, g->size, on_told, g))
		on_told(g);
}

/* The READs in flight must allow for the new size, even if they have looked at the kernel's already. */
static void add_growth(struct growth *g, struct vnode *in)
{
	g->number = ++g->t->last_growth;
	DL_APPEND(g->t->growths, g);
	vnode_reaches(in, g->size);
	for (struct request *rq = in->nr_io ? g->m->requests : NULL; rq; rq = rq->newer)
		if (rq->t == g->t && rq->ino == g->ino)
			rq->end.size = MAX(rq->end.size, g->size);
}

void pages_resized(struct fstree *t, struct vnode *in, uint64_t size, enum grown_kind kind, mailbox_fn done, void *ctx)
{
	struct growth *g = t->m->inval ? malloc(sizeof(*g)) : NULL;

	append_end_moved(t, in, size);
	if (!g) {
		done(ctx);
		return;
	}
	*g = (struct growth){
		.m = t->m, .t = t, .ino = in->ino, .size = size, .since_ms = uv_now(t->loop), .done = done, .ctx = ctx
	};
	t->nr_users++;
	uv_timer_init(t->loop, &g->timer);
	g->timer.data = g;
	if (kind != GROWN_TO_SIZE) {
		g->may_be_cut = kind != GROWN_EARLIER;
		tell_cut(g, in);
		return;
	}
	add_growth(g, in);
	tell_growth(g);
}

/* At the mount's end the notices are freed without leaving the list. */
static struct growth *first_growth(const struct fstree *t)
{
	return t->m->inval ? t->growths : NULL;
}

void pages_limit_growth(struct fstree *t, uint64_t ino, uint64_t size, uint64_t last_growth)
{
	for (struct growth *g = first_growth(t); g && g->number <= last_growth; g = g->next) {
		if (g->ino != ino || g->size <= size)
			continue;
		g->size = size;
		if (!inval_lower_growth(t->m->inval, fstree_fuse_ino(t, ino), size, g))
			g->outdated_ms = uv_now(t->loop);
	}
}

/* The largest values among the pending notices of a file; zeros if it has none. */
struct pending {
	uint64_t size, outdated_ms;
};

static struct pending pending_growth(const struct fstree *t, uint64_t ino)
{
	struct pending p = { 0 };

	for (const struct growth *g = first_growth(t); g; g = g->next)
		if (g->ino == ino)
			p = (struct pending){ MAX(p.size, g->size), MAX(p.outdated_ms, g->outdated_ms) };
	return p;
}

uint64_t pages_growing_to(const struct fstree *t, uint64_t ino)
{
	return pending_growth(t, ino).size;
}

bool pages_may_outgrow(const struct fstree *t, uint64_t ino, uint64_t size)
{
	struct pending p = pending_growth(t, ino);

	return p.size > size || p.outdated_ms;
}

struct asking {
	struct mount *m;
	struct fstree *t;
	uint64_t ino, size;
	uint32_t nr_upsets, passes;
	uint8_t nr_asks_heard;
	bool is_believed;
	bool is_news; /* Somebody waits, and another mount has just changed the file. */
	uint32_t late_number; /* of the reply that it waits for; a later one is newer than the question */
	mailbox_fn go;
	void *ctx;
	uv_timer_t timer;
};

static void on_asked(void *ctx);

static void watch_ask_for_end(uv_timer_t *timer)
{
	is_over(((struct asking *)timer->data)->m, timer);
}

static void send_ask(struct asking *a, const struct vnode *in)
{
	if (in) {
		a->nr_upsets = in->nr_upsets;
		a->nr_asks_heard = in->nr_asks_heard;
	}
	uv_timer_start(&a->timer, watch_ask_for_end, STUCK_MS, STUCK_MS);
	inval_ask(a->m->inval, fstree_fuse_ino(a->t, a->ino), &a->is_believed, on_asked, a);
}

static void on_ask_timer(uv_timer_t *timer)
{
	struct asking *a = timer->data;
	struct vnode *in;

	if (is_over(a->m, timer))
		return;
	in = vnode_find(a->t->vnodes, a->ino);
	if (!in || in->late.number != a->late_number || !late_size_is_pending(in, uv_now(a->t->loop)))
		send_ask(a, in);
}

static void ask_after_late_reply(struct asking *a, struct vnode *in)
{
	a->late_number = in->late.number;
	if ((in->late.is_exact || a->size < in->late.size) && late_size_is_pending(in, uv_now(a->t->loop)))
		uv_timer_start(&a->timer, on_ask_timer, AGAIN_MS, AGAIN_MS);
	else
		send_ask(a, in);
}

void pages_ask_heard(struct fstree *t, uint64_t ino)
{
	struct vnode *in = vnode_find(t->vnodes, ino);

	if (in)
		in->nr_asks_heard++;
}

/* A WRITE, a short READ or an older reply can make the kernel ignore the answer to the notifier, and keep too large a size. */
static void on_asked(void *ctx)
{
	struct asking *a = ctx;
	struct vnode *in = a->t->m->inval ? vnode_find(a->t->vnodes, a->ino) : NULL;

	if (in && (!a->is_believed || in->nr_upsets != a->nr_upsets || in->nr_writes || in->nr_drops_owed)) {
		in->kernel_size = VNODE_SIZE_UNSURE;
		if (++a->passes < ASKS_MAX) {
			ask_after_late_reply(a, in);
			return;
		}
		if (a->is_news)
			pages_warn_of_stale(a->t, a->ino, "the kernel takes no new size while programs here write to the file. Use a lock");
	} else if (in && a->is_news && in->nr_opens && in->nr_asks_heard == a->nr_asks_heard) {
		pages_warn_of_stale(a->t, a->ino, "the mount was detached or moved while the file was open. Open it again");
	}
	if (in && in->nr_asks) {
		in->nr_asks--;
		in->size_before_ask = in->kernel_size;
	}
	if (a->go)
		a->go(a->ctx);
	a->t->nr_users--;
	uv_close((uv_handle_t *)&a->timer, handle_free_owner);
}

/* kernel_size changes when the reply to the notifier is written, but the kernel's size only when that thread runs again. */
static bool kernel_has_size(const struct fstree *t, struct vnode *in, uint64_t size)
{
	if (in->late.is_news ? late_size_is_pending(in, uv_now(t->loop)) : would_be_undone(t, in, size))
		return false;
	return size == in->kernel_size && (!in->nr_asks || size == in->size_before_ask);
}

bool pages_tell_size(struct fstree *t, struct vnode *in, uint64_t size, mailbox_fn go, void *ctx)
{
	bool is_current = kernel_has_size(t, in, size) && !in->nr_drops_owed;
	struct asking *a = is_current || !t->m->inval ? NULL : malloc(sizeof(*a));

	if (!a)
		return false;
	*a = (struct asking){ .m = t->m, .t = t, .ino = in->ino, .size = size, .go = go, .ctx = ctx };
	a->is_news = go && (pages_contended(t, in) || append_end_moves(t, in));
	uv_timer_init(t->loop, &a->timer);
	a->timer.data = a;
	if (!in->nr_asks++)
		in->size_before_ask = in->kernel_size;
	t->nr_users++;
	ask_after_late_reply(a, in);
	return true;
}

/* A READ that waits until the kernel knows that the file was cut. */
struct cut {
	struct mount *m;
	struct fstree *t;
	struct vnode *in; /* The READ keeps it. */
	uint64_t size;	  /* The server has this one. */
	uint64_t peeked;  /* the kernel's size */
	struct pages_end *end;
	mailbox_fn go;
	void *ctx;
	uv_timer_t timer;
};

/* The kernel may have ignored the answer: had it taken a smaller size, the question would still wait for the pages of the READ. */
static void on_asked_now(void *ctx)
{
	struct notice *n = ctx;
	struct vnode *in = vnode_find(n->t->vnodes, n->ino);

	n->t->nr_users--;
	free(n);
	if (!in)
		return;
	in->asking_now = false;
	in->nr_asked_now++;
	in->kernel_size = VNODE_SIZE_UNSURE;
	in->nr_upsets++;
}

/* The kernel takes the new size and then waits for the pages behind it, so nobody waits for the end of this question. */
static void ask_now(struct fstree *t, struct vnode *in)
{
	struct notice *n = in->asking_now ? NULL : malloc(sizeof(*n));

	if (!n)
		return;
	*n = (struct notice){ .t = t, .ino = in->ino };
	in->asking_now = true;
	t->nr_users++;
	inval_ask_now(t->m->inval, fstree_fuse_ino(t, in->ino), on_asked_now, n);
}

static void on_cut_timer(uv_timer_t *timer);

/*
 * A truncation sets the kernel's size before it needs a page, so the READ may wait for it. But the truncation may wait for a revoke
 * whose notification is stuck at the READ. That one is answered: the pages before are dropped, and those behind are beyond the end.
 */
static void on_peeked(void *ctx)
{
	struct cut *c = ctx;

	if (c->m->inval)
		c->end->size = MAX(c->end->size, c->peeked);
	if (c->m->inval && c->size < c->peeked && is_truncating(c->t, c->in)) {
		if (c->in->revoke && uv_now(c->t->loop) >= c->in->revoke->since_ms + STUCK_MS)
			answer_before_drop(c->in);
		uv_timer_start(&c->timer, on_cut_timer, AGAIN_MS, 0);
		return;
	}
	uv_close((uv_handle_t *)&c->timer, handle_free_owner);
	if (c->m->inval)
		c->go(c->ctx);
}

static void watch_for_end(uv_timer_t *timer)
{
	is_over(((struct cut *)timer->data)->m, timer);
}

static void on_cut_timer(uv_timer_t *timer)
{
	struct cut *c = timer->data;
	struct pending growth;

	if (is_over(c->m, timer))
		return;
	growth = pending_growth(c->t, c->in->ino);
	/* An outdated notice must have set its size before we look. It may then wait for this READ, so its end cannot be awaited. */
	if ((growth.outdated_ms && uv_now(c->t->loop) < growth.outdated_ms + STUCK_MS) || would_be_raised(c->t, c->in, c->size)) {
		uv_timer_start(timer, on_cut_timer, AGAIN_MS, 0);
		return;
	}
	c->end->size = growth.size;
	uv_timer_start(timer, watch_for_end, STUCK_MS, STUCK_MS);
	inval_peek(c->m->inval, fstree_fuse_ino(c->t, c->in->ino), &c->peeked, on_peeked, c);
}

static bool may_be_longer(const struct fstree *t, struct vnode *in, const struct pages_end *end, uint64_t size)
{
	if (would_be_raised(t, in, size))
		return true;
	if (end->passes)
		return size < end->size;
	/* While the notifier asks, its thread may not have got to the answer that kernel_size is from. */
	return size < MAX(end->size, in->kernel_size) || in->nr_asks || in->asking_now || is_truncating(t, in);
}

bool pages_cut(struct fstree *t, struct vnode *in, uint64_t size, struct pages_end *end, mailbox_fn go, void *ctx)
{
	struct cut *c;

	if (!end->passes)
		end->asked = in->nr_asked_now;
	if (!t->m->inval || !may_be_longer(t, in, end, size))
		return false;
	if (end->passes == CUTS_MAX || (uint8_t)(in->nr_asked_now - end->asked) >= IGNORED_MAX) {
		log_warn("mount", "cannot tell the kernel that inode %" PRIu64 " of filesystem %u was truncated: a reader may "
			 "get zeros beyond the new end", in->ino, t->fs);
		return false;
	}
	c = malloc(sizeof(*c));
	if (!c)
		return false;
	*c = (struct cut){ .m = t->m, .t = t, .in = in, .size = size, .end = end, .go = go, .ctx = ctx };
	uv_timer_init(t->loop, &c->timer);
	c->timer.data = c;
	if (end->passes)
		ask_now(t, in);
	uv_timer_start(&c->timer, on_cut_timer, end->passes++ ? AGAIN_MS : 0, 0);
	return true;
}
