/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A hash by number; an entry lives while the kernel or the server's idea of it needs one.
 *
 * The kernel remembers as many inodes as its memory holds, and nothing happens to most of them. So only those used lately are awake,
 * in a list that a hand goes round as in the clock algorithm. A file that it finds unused twice becomes a small `sleeper`; a
 * directory only leaves the list. Both give up their record in kept.h, and wake when they are looked for.
 *
 * Of too many sleepers the oldest is dropped. The kernel is not told, for that would take names out of its tree. What stays of all
 * dropped ones together is their highest number and their latest notification, and a file up to that number begins as `uncounted`.
 */
#include "fuse/cache/vnode.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/share.h"
#include "common/table.h"
#include "fuse/restart/kept.h"

/* Values of `unsynced` that no count of losses reaches. */
#define LOST UINT64_MAX
#define LOST_AND_TOLD (LOST - 1)

/* So many steps the hand makes for each that wakes, while more than VNODES_AWAKE are. */
enum { HAND_STEPS = 4 };

struct entry {
	struct table_link link;
	struct entry *prev, *next; /* while it is awake; else `prev` is NULL */
	bool used;		   /* since the hand came by */
	struct vnode in;
};

/* What still counts of a file that is only known. */
struct sleeper {
	struct table_link link;
	struct sleeper *prev, *next;
	uint64_t kernel_size, kernel_change, notified_ms, unsynced, named_in;
	uint64_t nr_lookups : 63, uncounted : 1;
};

struct vnodes {
	struct table entries, sleepers;
	struct entry *awake; /* from the hand on */
	size_t nr_awake;
	struct sleeper *asleep; /* the oldest first */
	struct {
		uint64_t ino, notified_ms;
	} dropped; /* the highest of each */
	unsigned nr_walks;  /* through that list, during which the hand stands still */
	struct shares held; /* for whom the server holds how many */
	struct kept *kept; /* NULL: none */
	uint32_t fs;
};

int vnodes_new(struct vnodes **ret_table)
{
	struct vnodes *t = calloc(1, sizeof(*t));

	if (!t)
		return -ENOMEM;
	*ret_table = t;
	return 0;
}

static void entry_free(void *record)
{
	struct entry *e = record;

	free(e->in.attr);
	free(e);
}

void vnodes_free(struct vnodes *t)
{
	if (!t)
		return;
	table_drain(&t->entries, entry_free);
	table_drain(&t->sleepers, free);
	shares_release(&t->held);
	free(t);
}

static bool is_busy(const struct vnode *in)
{
	return in->nr_opens || in->nr_io || in->waiters || in->dropping || in->revoke || in->ahead.under_way || in->state != VNODE_CLOSED ||
	       in->truncation.under_way || in->nr_flushes;
}

static void leave_list(struct vnodes *t, struct entry *e)
{
	if (t->kept)
		kept_note_unsynced(t->kept, t->fs, e->in.ino, e->in.unsynced);
	if (e->in.kept)
		kept_drop(t->kept, KEPT_INODE, e->in.kept);
	e->in.kept = NULL;
	if (!e->prev)
		return;
	DL_DELETE(t->awake, e);
	e->prev = NULL;
	t->nr_awake--;
}

static void sleeper_free(struct vnodes *t, struct sleeper *s)
{
	table_remove(&t->sleepers, &s->link);
	DL_DELETE(t->asleep, s);
	free(s);
}

/* The kernel may still have INO, and nothing is kept of it. */
static void note_dropped(struct vnodes *t, uint64_t ino, uint64_t notified_ms)
{
	t->dropped.ino = MAX(t->dropped.ino, ino);
	t->dropped.notified_ms = MAX(t->dropped.notified_ms, notified_ms);
}

static void drop_oldest(struct vnodes *t)
{
	struct sleeper *s = t->asleep;

	if (t->kept)
		kept_note_unsynced(t->kept, t->fs, s->link.key, s->unsynced);
	note_dropped(t, s->link.key, s->notified_ms);
	sleeper_free(t, s);
}

static void put_to_sleep(struct vnodes *t, struct entry *e)
{
	const struct vnode *in = &e->in;
	struct sleeper *s = in->attr || in->place.dir || in->place.number ? NULL : malloc(sizeof(*s));

	leave_list(t, e);
	if (!s)
		return;
	*s = (struct sleeper){ .kernel_size = in->kernel_size,
			       .kernel_change = in->kernel_change,
			       .notified_ms = in->notified_ms,
			       .unsynced = in->unsynced,
			       .named_in = in->named_in,
			       .nr_lookups = in->nr_lookups & INT64_MAX,
			       .uncounted = in->uncounted };
	table_add(&t->sleepers, &s->link, in->ino);
	DL_APPEND(t->asleep, s);
	table_remove(&t->entries, &e->link);
	entry_free(e);
	if (t->sleepers.nr > VNODES_ASLEEP)
		drop_oldest(t);
}

static void move_hand(struct vnodes *t)
{
	for (int i = 0; i < HAND_STEPS && t->nr_awake > VNODES_AWAKE && !t->nr_walks; i++) {
		struct entry *e = t->awake;

		if (!e->used && !is_busy(&e->in) && !e->in.locks.users && !e->in.locks.lost) {
			put_to_sleep(t, e);
			continue;
		}
		e->used = false;
		DL_DELETE(t->awake, e);
		DL_APPEND(t->awake, e);
	}
}

static struct vnode *use(struct vnodes *t, struct entry *e)
{
	e->used = true;
	if (!e->prev) {
		move_hand(t);
		DL_APPEND(t->awake, e);
		t->nr_awake++;
	}
	return &e->in;
}

/* NULL when out of memory. */
static struct vnode *add(struct vnodes *t, uint64_t ino)
{
	struct entry *e = calloc(1, sizeof(*e));

	if (!e)
		return NULL;
	e->in.ino = ino;
	table_add(&t->entries, &e->link, ino);
	return use(t, e);
}

static struct vnode *wake(struct vnodes *t, struct sleeper *sleeper)
{
	const struct sleeper s = *sleeper;
	struct vnode *in;

	/* This comes first, because to add one may drop others. */
	sleeper_free(t, sleeper);
	in = add(t, s.link.key);
	if (!in)
		abort(); /* out of memory: the next daemon goes on, and knows that it does not know */
	in->nr_lookups = s.nr_lookups;
	in->uncounted = s.uncounted;
	in->kernel_size = s.kernel_size;
	in->kernel_change = s.kernel_change;
	in->notified_ms = s.notified_ms;
	in->unsynced = s.unsynced;
	in->named_in = s.named_in;
	return in;
}

struct vnode *vnode_find(struct vnodes *t, uint64_t ino)
{
	struct entry *e = table_find(&t->entries, ino);
	struct sleeper *s = e ? NULL : table_find(&t->sleepers, ino);

	return e ? use(t, e) : s ? wake(t, s) : NULL;
}

struct vnode *vnode_find_or_add(struct vnodes *t, uint64_t ino)
{
	struct vnode *in = vnode_find(t, ino);

	if (in)
		return in;
	in = add(t, ino);
	if (in && t->kept)
		in->unsynced = kept_unsynced(t->kept, t->fs, ino);
	if (in && ino <= t->dropped.ino) {
		in->uncounted = true;
		in->kernel_size = VNODE_SIZE_UNSURE;
		in->kernel_change = UINT64_MAX;
		in->notified_ms = t->dropped.notified_ms;
	}
	return in;
}

void vnode_settle(struct vnodes *t, struct vnode *in)
{
	struct entry *e = (struct entry *)((char *)in - offsetof(struct entry, in));

	if (in->nr_lookups || is_busy(in))
		return;
	if (in->uncounted)
		note_dropped(t, in->ino, in->notified_ms);
	leave_list(t, e);
	table_remove(&t->entries, &e->link);
	entry_free(e);
}

/* ---- what outlives the daemon ---- */

int vnodes_keep(struct vnodes *t, struct kept *kept, uint32_t fs)
{
	struct vnode *in;

	t->kept = kept;
	t->held.whole = kept_shares(kept, KEPT_INODE);
	t->fs = fs;
	for (struct kept_inode *k = NULL; (k = kept_next(kept, KEPT_INODE, t->fs, k));) {
		in = vnode_find_or_add(t, k->ino);
		if (!in)
			return -ENOMEM;
		in->kept = k;
		in->nr_lookups = 1; /* or more: it forgets all at once */
		in->kernel_size = VNODE_SIZE_UNSURE;
		in->unsynced = k->unsynced;
		in->locks.lost = k->lost_locks;
		in->nr_opens = k->nr_files;
		in->nr_mappable = k->nr_files; /* as far as we know */
		if (!in->nr_opens)
			continue;
		in->holes = VNODE_WHOLE;
		in->nr_drops_old = 1;
		in->has_store_pages = true;
		vnode_hold(t, in, k->holder);
		in->state = VNODE_OPEN;
	}
	return 0;
}

bool vnode_keep(struct vnodes *t, struct vnode *in)
{
	if (!t->kept || in->kept)
		return true;
	in->kept = kept_add(t->kept, KEPT_INODE, t->fs);
	if (!in->kept)
		return false;
	in->kept->ino = in->ino;
	in->kept->unsynced = in->unsynced;
	return true;
}

bool vnode_file_opened(struct vnodes *t, struct vnode *in)
{
	if (!vnode_keep(t, in))
		return false;
	if (in->kept) {
		in->kept->holder = in->holder;
		/* A daemon that was killed, or one of 19acdda, may have left a count. */
		if (!in->kept->nr_files) {
			in->kept->nr_running = 0;
			in->kept->mapping_job = in->kept->others_may_map = 0;
		}
		in->kept->nr_files++;
	}
	return true;
}

void vnode_file_closed(struct vnode *in)
{
	if (in->kept && in->kept->nr_files)
		in->kept->nr_files--;
}

void vnode_note_running(struct vnode *in, bool begins)
{
	if (in->kept && (begins || in->kept->nr_running))
		in->kept->nr_running += begins ? 1 : UINT32_MAX;
}

bool vnode_is_running(const struct vnode *in)
{
	return in->kept && in->kept->nr_files && in->kept->nr_running;
}

void vnode_locks_lost(struct vnode *in, bool lost)
{
	in->locks.lost = lost;
	if (in->kept)
		in->kept->lost_locks = lost;
}

/* ---- references of the kernel ---- */

int vnode_lookup(struct vnodes *t, uint64_t ino)
{
	struct vnode *in = vnode_find_or_add(t, ino);

	if (!in)
		return -ENOMEM;
	in->nr_lookups++;
	return 0;
}

void vnode_note_dir(struct vnodes *t, const struct wire_attr *attr)
{
	struct vnode *in = vnode_find(t, attr->ino);

	if (!in || !S_ISDIR(attr->mode))
		return;
	if (!in->attr)
		in->attr = malloc(sizeof(*in->attr));
	if (in->attr)
		*in->attr = *attr;
}

bool vnode_removed_dir(struct vnodes *t, uint64_t ino, struct wire_attr *ret_attr)
{
	const struct vnode *in = vnode_find(t, ino);

	if (!in || !in->attr)
		return false;
	*ret_attr = *in->attr;
	ret_attr->nlink = 0;
	ret_attr->size = 0;
	return true;
}

void vnode_forget(struct vnodes *t, uint64_t ino, uint64_t n)
{
	struct vnode *in = vnode_find(t, ino);

	if (!in)
		return;
	in->nr_lookups -= n < in->nr_lookups ? n : in->nr_lookups;
	vnode_settle(t, in);
}

bool vnodes_are_sure_of(struct vnodes *t, uint64_t ino)
{
	const struct vnode *in = vnode_find(t, ino);

	return in ? !in->uncounted : ino > t->dropped.ino;
}

void vnode_notified(struct vnodes *t, uint64_t ino, uint64_t now_ms)
{
	struct vnode *in = vnode_find(t, ino);

	if (in)
		in->notified_ms = now_ms;
	else if (ino <= t->dropped.ino)
		note_dropped(t, ino, now_ms);
}

static void set_unsynced(struct vnode *in, uint64_t unsynced)
{
	in->unsynced = unsynced;
	if (in->kept)
		in->kept->unsynced = unsynced;
}

void vnode_changed(struct vnode *in, uint64_t losses)
{
	in->changes++;
	if (!in->unsynced || (in->unsynced > losses + 1 && in->unsynced < LOST_AND_TOLD))
		set_unsynced(in, losses + 1);
}

bool vnode_lost(struct vnodes *t, uint64_t ino)
{
	struct vnode *in = vnode_find_or_add(t, ino);
	bool news = !in || in->unsynced != LOST;

	if (!in)
		return news;
	vnode_keep(t, in);
	set_unsynced(in, LOST);
	in->fill_refused = false;
	vnode_settle(t, in);
	return news;
}

int vnode_tell_loss(struct vnode *in)
{
	if (in->unsynced != LOST)
		return 0;
	set_unsynced(in, LOST_AND_TOLD);
	return -EIO;
}

void vnode_fill_refused(struct vnode *in, bool one_page)
{
	if (in->unsynced != LOST_AND_TOLD)
		return;
	in->fill_refused = !(in->fill_refused && one_page);
	if (in->fill_refused)
		set_unsynced(in, LOST);
}

bool vnode_has_loss(const struct vnode *in, uint64_t losses)
{
	return in->unsynced && in->unsynced != losses + 1;
}

int vnode_synced(struct vnode *in, uint64_t changes, uint64_t losses)
{
	bool lost = vnode_has_loss(in, losses);

	/* What was changed meanwhile is not covered: it stays unsynced, since when is not known any better. */
	if (lost || in->changes == changes)
		set_unsynced(in, 0);
	return lost ? -EIO : 0;
}

void vnodes_encode_holds(struct vnodes *t, struct wire_writer *w)
{
	for (const struct entry *e = t->awake; e; e = e->next) {
		/* A release that is under way is going to take its one off. */
		uint32_t n = e->in.nr_holds + (e->in.state == VNODE_CLOSING);

		while (n--)
			wire_put_u64(w, &e->in.ino);
	}
}

void vnodes_for_each_open(struct vnodes *t, void (*fn)(void *ctx, uint64_t ino), void *ctx)
{
	struct entry *e, *tmp;

	t->nr_walks++;
	DL_FOREACH_SAFE(t->awake, e, tmp)
		if (e->in.nr_opens)
			fn(ctx, e->in.ino);
	t->nr_walks--;
}

size_t vnodes_count(const struct vnodes *t)
{
	return t->entries.nr + t->sleepers.nr;
}

/* ---- who has how many ---- */

void vnodes_set_max(struct vnodes *t, uint32_t max)
{
	t->held.max = max;
}

bool vnodes_may_hold(const struct vnodes *t, uint32_t uid)
{
	return share_may_take(&t->held, uid, 1);
}

void vnode_hold(struct vnodes *t, struct vnode *in, uint32_t uid)
{
	if (in->nr_holds++)
		return;
	in->holder = uid;
	share_take(&t->held, uid, 1);
}

void vnode_unhold(struct vnodes *t, struct vnode *in)
{
	if (!--in->nr_holds)
		share_give_back(&t->held, in->holder, 1);
}
