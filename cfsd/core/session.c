/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Sessions are indexed by number, by connection, by the inodes that they hold and by their deadlines, so that no request and no
 * tick looks at all of them.
 */
#include "cfsd/core/session.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "cfsd/core/multimap.h"
#include "common/hash.h"
#include "wire/rpc/deadline.h"

#define SESSION_OF(pointer, member) ((struct session *)((char *)(pointer) - offsetof(struct session, member)))

struct hold {
	uint64_t ino;
	uint64_t count;
	uint64_t unwritten_at;	  /* session_note_unwritten() */
	struct session *session;  /* NULL in the sum over all sessions, */
	struct hold *holders;	  /* which lists their holds here */
	struct hold *prev, *next;
	UT_hash_handle hh;
};

struct slot {
	uint64_t seq; /* of the last change that came */
	bool busy, done;
};

struct lingering {
	uint64_t ino, until_ms;
	struct lingering *prev, *next;
};

struct session {
	struct multimap_link link; /* by connection, while it has one */
	uint64_t id;
	const void *conn;     /* NULL: detached */
	bool awaited;	      /* restored, or session_await(); has not attached since */
	bool expired;	      /* holds nothing until it attaches again */
	unsigned parts;	      /* of the time until then that the store knows of */
	uint64_t expire_at_ms; /* while detached */
	int64_t away_since_ms; /* the same; before our time, if an earlier server has seen it go */
	bool node_is_down; /* sessions_doubt() */
	struct deadline absent, next_part, unnoted, away; /* its places in the heaps of these names */
	struct slot slots[SESSION_SLOTS];
	struct hold *holds;
	struct session_kernel kernel;
	UT_hash_handle hh;
};

struct sessions {
	struct session_conf conf;
	session_let_go let_go;
	void *ctx;
	struct session *all;
	struct hold *open; /* over all sessions, and the lingering */
	struct lingering *lingering; /* in the order of their time */
	size_t nr_awaited;
	unsigned max;
	struct multimap by_conn;
	struct deadlines absent;    /* detached ones until they expire, and attached ones while in doubt */
	struct deadlines next_part; /* for session_note_awaited() */
	struct deadlines unnoted;   /* for session_note_expired() */
	struct deadlines away;	    /* the expired ones, by away_since_ms */
};

int sessions_new(const struct session_conf *conf, session_let_go let_go, void *ctx, struct sessions **ret_s)
{
	struct sessions *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	s->conf = *conf;
	s->let_go = let_go;
	s->ctx = ctx;
	s->max = SESSIONS_MAX;
	*ret_s = s;
	return 0;
}

void sessions_set_max(struct sessions *s, unsigned max)
{
	s->max = max;
}

/* ---- deadlines ---- */

static void schedule(struct deadlines *heap, struct deadline *d, uint64_t due)
{
	deadline_remove(heap, d);
	if (deadline_add(heap, d, due) < 0)
		abort(); /* out of memory: the session would be waited for without end */
}

static struct deadline *take_due(struct deadlines *heap, uint64_t now_ms)
{
	struct deadline *d = deadline_first(heap);

	if (!d || d->due > now_ms)
		return NULL;
	deadline_remove(heap, d);
	return d;
}

static void schedule_next_part(struct sessions *s, struct session *ses)
{
	uint64_t part_ms = s->conf.expire_ms / SESSION_PARTS;

	if (part_ms && ses->parts + 1 < SESSION_PARTS)
		schedule(&s->next_part, &ses->next_part, ses->expire_at_ms - (SESSION_PARTS - ses->parts - 1) * part_ms);
}

/* For a session without a connection. */
static void schedule_absence(struct sessions *s, struct session *ses)
{
	if (ses->expired) {
		/* The offset keeps the order of negative times. */
		schedule(&s->away, &ses->away, (uint64_t)ses->away_since_ms + INT64_MAX);
		return;
	}
	schedule(&s->absent, &ses->absent, ses->expire_at_ms);
	schedule_next_part(s, ses);
}

/* Takes away its connection and its deadlines. */
static void unindex(struct sessions *s, struct session *ses)
{
	if (ses->conn)
		multimap_remove(&s->by_conn, &ses->link, ses->id);
	ses->conn = NULL;
	deadline_remove(&s->absent, &ses->absent);
	deadline_remove(&s->next_part, &ses->next_part);
	deadline_remove(&s->unnoted, &ses->unnoted);
	deadline_remove(&s->away, &ses->away);
}

/* ---- holds ---- */

static struct hold *hold_of(struct hold *const *table, uint64_t ino)
{
	return HASH_LOOKUP(*table, ino, ino);
}

/* NULL: no memory. */
static struct hold *hold_add(struct hold **table, uint64_t ino, uint64_t n)
{
	struct hold *h = HASH_LOOKUP_OR_ADD(*table, ino, ino);

	if (h)
		h->count += n;
	return h;
}

/* True when that was the last. */
static bool hold_sub(struct hold **table, struct hold *h, uint64_t n)
{
	h->count -= n;
	if (h->count)
		return false;
	HASH_DEL(*table, h);
	free(h);
	return true;
}

/* Takes N holds of the session back; true when nobody holds the inode any more. */
static bool unhold(struct sessions *s, struct session *ses, struct hold *h, uint64_t n)
{
	struct hold *all = hold_of(&s->open, h->ino);

	if (h->count == n)
		DL_DELETE(all->holders, h);
	hold_sub(&ses->holds, h, n);
	return hold_sub(&s->open, all, n);
}

static int hold(struct sessions *s, struct session *ses, uint64_t ino)
{
	struct hold *all = hold_add(&s->open, ino, 1), *h = all ? hold_add(&ses->holds, ino, 1) : NULL;

	if (!h) {
		if (all)
			hold_sub(&s->open, all, 1);
		return -ENOMEM;
	}
	if (!h->session)
		DL_APPEND(all->holders, h);
	h->session = ses;
	return 0;
}

static void release_all(struct sessions *s, struct session *ses)
{
	struct hold *h, *next;

	HASH_ITER(hh, ses->holds, h, next) {
		uint64_t ino = h->ino;

		if (unhold(s, ses, h, h->count) && s->let_go)
			s->let_go(s->ctx, ino);
	}
}

/* ---- sessions ---- */

static struct session *find(const struct sessions *s, uint64_t id)
{
	return HASH_LOOKUP(s->all, id, id);
}

static int add(struct sessions *s, uint64_t id, struct session **ret_ses)
{
	struct session *ses;

	ses = calloc(1, sizeof(*ses));
	if (!ses)
		return -ENOMEM;
	ses->id = id;
	ses->kernel.known_below = UINT64_MAX;
	HASH_ADD(hh, s->all, id, sizeof(ses->id), ses);
	*ret_ses = ses;
	return 0;
}

static void no_longer_awaited(struct sessions *s, struct session *ses)
{
	if (ses->awaited)
		s->nr_awaited--;
	ses->awaited = false;
}

static void end(struct sessions *s, struct session *ses)
{
	no_longer_awaited(s, ses);
	release_all(s, ses);
	unindex(s, ses);
	HASH_DEL(s->all, ses);
	free(ses);
}

static void linger_end(struct sessions *s, struct lingering *l)
{
	uint64_t ino = l->ino;

	DL_DELETE(s->lingering, l);
	free(l);
	if (hold_sub(&s->open, hold_of(&s->open, ino), 1) && s->let_go)
		s->let_go(s->ctx, ino);
}

void sessions_free(struct sessions *s)
{
	struct session *ses, *next;

	if (!s)
		return;
	s->let_go = NULL;
	while (s->lingering)
		linger_end(s, s->lingering);
	HASH_ITER(hh, s->all, ses, next)
		end(s, ses);
	multimap_release(&s->by_conn);
	deadlines_release(&s->absent);
	deadlines_release(&s->next_part);
	deadlines_release(&s->unnoted);
	deadlines_release(&s->away);
	free(s);
}

int session_restore(struct sessions *s, uint64_t id, uint64_t away_ms, unsigned parts, uint64_t now_ms)
{
	uint64_t part_ms = s->conf.expire_ms / SESSION_PARTS;
	struct session *ses;
	int r = add(s, id, &ses);

	if (r < 0)
		return r;
	ses->awaited = !away_ms;
	ses->expired = away_ms;
	/* This one waits for a part at least: the client may be on its way. */
	ses->parts = parts < SESSION_PARTS ? parts : SESSION_PARTS - 1;
	ses->expire_at_ms = now_ms + s->conf.expire_ms - ses->parts * part_ms;
	ses->away_since_ms = (int64_t)now_ms - (int64_t)away_ms;
	s->nr_awaited += ses->awaited;
	schedule_absence(s, ses);
	return 0;
}

void session_restore_slot(struct sessions *s, uint64_t id, uint32_t slot, uint64_t seq)
{
	struct session *ses = find(s, id);

	if (ses && slot < SESSION_SLOTS)
		ses->slots[slot] = (struct slot){ .seq = seq, .done = true };
}

/* The new holds first: what is held before and after is not let go in between. Without memory the old ones stay. */
static int replace_holds(struct sessions *s, struct session *ses, const uint64_t *opens, size_t nr_opens)
{
	struct session old = { .holds = ses->holds };
	int r = 0;

	ses->holds = NULL;
	for (size_t i = 0; !r && i < nr_opens; i++)
		r = hold(s, ses, opens[i]);
	if (r < 0) {
		struct hold *new = ses->holds;

		ses->holds = old.holds;
		old.holds = new;
	}
	release_all(s, &old);
	return r;
}

int session_attach(struct sessions *s, uint64_t id, const void *conn, const uint64_t *opens, size_t nr_opens)
{
	struct session *ses = find(s, id);
	bool is_new = !ses;
	int r = 0;

	if (!id)
		return -EINVAL;
	if (is_new)
		r = HASH_COUNT(s->all) < s->max ? add(s, id, &ses) : -ENFILE;
	if (r < 0)
		return r;
	r = replace_holds(s, ses, opens, nr_opens);
	if (r < 0) {
		if (is_new)
			end(s, ses);
		return r;
	}
	no_longer_awaited(s, ses);
	unindex(s, ses);
	ses->expired = false;
	ses->kernel.round = 0;
	ses->conn = conn;
	if (conn)
		multimap_add(&s->by_conn, &ses->link, (uintptr_t)conn, id);
	else
		schedule_absence(s, ses);
	return is_new;
}

static void detach(struct sessions *s, struct session *ses, uint64_t now_ms)
{
	unindex(s, ses);
	ses->parts = 0;
	ses->expire_at_ms = now_ms + s->conf.expire_ms;
	ses->away_since_ms = (int64_t)now_ms;
	schedule_absence(s, ses);
}

void session_detach(struct sessions *s, const void *conn, uint64_t now_ms)
{
	for (struct session *ses; (ses = multimap_first(&s->by_conn, (uintptr_t)conn));)
		detach(s, ses, now_ms);
}

int session_close(struct sessions *s, uint64_t id)
{
	struct session *ses = find(s, id);

	if (!ses)
		return -ENOENT;
	end(s, ses);
	return 0;
}

void session_fence(struct sessions *s, uint64_t id, uint64_t now_ms)
{
	struct session *ses = find(s, id);

	if (ses && ses->conn)
		detach(s, ses, now_ms);
}

void session_await(struct sessions *s, uint64_t id)
{
	struct session *ses = find(s, id);

	if (!ses || ses->conn || ses->expired || ses->awaited)
		return;
	ses->awaited = true;
	s->nr_awaited++;
}

void session_tick(struct sessions *s, uint64_t now_ms)
{
	for (struct deadline *d; (d = take_due(&s->absent, now_ms));) {
		struct session *ses = SESSION_OF(d, absent);

		if (ses->conn)
			continue; /* the doubt is over */
		unindex(s, ses);
		ses->expired = true;
		schedule_absence(s, ses);
		schedule(&s->unnoted, &ses->unnoted, ses->expire_at_ms);
		no_longer_awaited(s, ses);
		release_all(s, ses);
	}
	while (s->lingering && now_ms >= s->lingering->until_ms)
		linger_end(s, s->lingering);
}

bool sessions_need_tick(const struct sessions *s)
{
	return sessions_any_absent(s) || s->lingering;
}

uint64_t session_note_expired(struct sessions *s)
{
	struct deadline *d = take_due(&s->unnoted, UINT64_MAX);

	return d ? SESSION_OF(d, unnoted)->id : 0;
}

uint64_t session_note_awaited(struct sessions *s, uint64_t now_ms, unsigned *ret_parts)
{
	uint64_t part_ms = s->conf.expire_ms / SESSION_PARTS;

	for (struct deadline *d; (d = take_due(&s->next_part, now_ms));) {
		struct session *ses = SESSION_OF(d, next_part);

		if (now_ms >= ses->expire_at_ms)
			continue;
		*ret_parts = ses->parts = SESSION_PARTS - (unsigned)((ses->expire_at_ms - now_ms + part_ms - 1) / part_ms);
		schedule_next_part(s, ses);
		return ses->id;
	}
	return 0;
}

void sessions_each(const struct sessions *s, void (*fn)(void *ctx, uint64_t id), void *ctx)
{
	for (const struct session *ses = s->all; ses; ses = ses->hh.next)
		if (ses->conn)
			fn(ctx, ses->id);
}

void sessions_each_kernel(const struct sessions *s, void (*fn)(void *ctx, uint64_t id, bool is_attached, struct session_kernel *k), void *ctx)
{
	for (struct session *ses = s->all; ses; ses = ses->hh.next)
		if (!ses->expired)
			fn(ctx, ses->id, ses->conn, &ses->kernel);
}

struct session_kernel *session_kernel(const struct sessions *s, uint64_t id)
{
	struct session *ses = find(s, id);

	return ses ? &ses->kernel : NULL;
}

void sessions_each_holder(const struct sessions *s, uint64_t ino, void (*fn)(void *ctx, uint64_t id), void *ctx)
{
	const struct hold *all = hold_of(&s->open, ino);

	for (const struct hold *h = all ? all->holders : NULL; h; h = h->next)
		if (h->session->conn)
			fn(ctx, h->session->id);
}

bool session_others_hold(const struct sessions *s, uint64_t id, uint64_t ino)
{
	const struct hold *all = hold_of(&s->open, ino);

	for (const struct hold *h = all ? all->holders : NULL; h; h = h->next)
		if (h->session->conn && h->session->id != id)
			return true;
	return false;
}

size_t sessions_of_conn(const struct sessions *s, const void *conn, uint64_t *ret_ids, size_t max)
{
	size_t n = 0;

	MULTIMAP_EACH(&s->by_conn, (uintptr_t)conn, const struct session, ses)
		if (n < max)
			ret_ids[n++] = ses->id;
	return n;
}

bool session_speaks(const struct sessions *s, uint64_t id, const void *conn)
{
	const struct session *ses = find(s, id);

	return ses && ses->conn && ses->conn == conn;
}

uint64_t session_longest_away(const struct sessions *s)
{
	struct deadline *d = deadline_first(&s->away);

	return d ? SESSION_OF(d, away)->id : 0;
}

bool session_is_known(const struct sessions *s, uint64_t id)
{
	return find(s, id) != NULL;
}

const void *session_conn(const struct sessions *s, uint64_t id)
{
	const struct session *ses = find(s, id);

	return ses ? ses->conn : NULL;
}

/* ---- slots ---- */

int session_slot_begin(struct sessions *s, uint64_t id, uint32_t slot, uint64_t seq, enum session_slot_state *ret_state)
{
	struct session *ses = find(s, id);
	struct slot *sl;

	if (!ses)
		return -EREMCHG;
	if (slot >= SESSION_SLOTS || !seq || seq < ses->slots[slot].seq)
		return -EINVAL;
	sl = &ses->slots[slot];
	if (seq == sl->seq && sl->busy) {
		*ret_state = SESSION_BUSY;
	} else if (seq == sl->seq && sl->done) {
		*ret_state = SESSION_REPLIED;
	} else if (sl->busy) {
		/* The client gave the earlier one up (soft mount): later. */
		return -EREMCHG;
	} else {
		*sl = (struct slot){ .seq = seq, .busy = true };
		*ret_state = SESSION_NEW;
	}
	return 0;
}

static void slot_end(struct sessions *s, uint64_t id, uint32_t slot, bool done)
{
	struct session *ses = find(s, id);

	if (!ses || slot >= SESSION_SLOTS)
		return;
	ses->slots[slot].busy = false;
	ses->slots[slot].done = done;
}

void session_slot_done(struct sessions *s, uint64_t id, uint32_t slot)
{
	slot_end(s, id, slot, true);
}

void session_slot_abort(struct sessions *s, uint64_t id, uint32_t slot)
{
	slot_end(s, id, slot, false);
}

/* ---- opens ---- */

int session_hold(struct sessions *s, uint64_t id, uint64_t ino)
{
	struct session *ses = find(s, id);

	if (!ses)
		return -EREMCHG;
	if (HASH_COUNT(ses->holds) >= SESSION_OPENS_MAX && !hold_of(&ses->holds, ino))
		return -ENFILE;
	return hold(s, ses, ino);
}

void session_release(struct sessions *s, uint64_t id, uint64_t ino)
{
	struct session *ses = find(s, id);
	struct hold *h = ses ? hold_of(&ses->holds, ino) : NULL;

	if (h && unhold(s, ses, h, 1) && s->let_go)
		s->let_go(s->ctx, ino);
}

uint64_t session_holds(const struct sessions *s, uint64_t id, uint64_t ino)
{
	const struct session *ses = find(s, id);
	const struct hold *h = ses ? hold_of(&ses->holds, ino) : NULL;

	return h ? h->count : 0;
}

void session_note_unwritten(struct sessions *s, uint64_t id, uint64_t ino, uint64_t change)
{
	const struct session *ses = find(s, id);
	struct hold *h = ses ? hold_of(&ses->holds, ino) : NULL;

	if (h)
		h->unwritten_at = change;
}

bool session_may_write(const struct sessions *s, uint64_t id, uint64_t ino, uint64_t change)
{
	const struct session *ses = find(s, id);
	const struct hold *h = ses ? hold_of(&ses->holds, ino) : NULL;

	return h && h->unwritten_at != change;
}

bool session_is_open(const struct sessions *s, uint64_t ino)
{
	return hold_of(&s->open, ino) != NULL;
}

bool session_is_alone(const struct sessions *s, uint64_t id, uint64_t ino)
{
	const struct session *ses = find(s, id);
	const struct hold *all = hold_of(&s->open, ino), *own = ses ? hold_of(&ses->holds, ino) : NULL;

	return !all || (own && own->count == all->count);
}

bool session_only_lingers(const struct sessions *s, uint64_t ino)
{
	const struct hold *all = hold_of(&s->open, ino);

	return all && !all->holders;
}

int session_linger(struct sessions *s, uint64_t ino, uint64_t now_ms)
{
	struct lingering *l = malloc(sizeof(*l));

	if (!l || !hold_add(&s->open, ino, 1)) {
		free(l);
		return -ENOMEM;
	}
	*l = (struct lingering){ .ino = ino, .until_ms = now_ms + s->conf.linger_ms };
	DL_APPEND(s->lingering, l);
	return 0;
}

int session_linger_removed(struct sessions *s, uint64_t id, bool (*is_removed)(void *ctx, uint64_t ino), void *ctx, uint64_t now_ms)
{
	const struct session *ses = find(s, id);
	int r = 0;

	for (const struct hold *h = ses ? ses->holds : NULL; !r && h; h = h->hh.next)
		if (is_removed(ctx, h->ino))
			r = session_linger(s, h->ino, now_ms);
	return r;
}

/* ---- absent sessions ---- */

void sessions_doubt(struct sessions *s, bool (*is_down)(void *ctx, const void *conn), void *ctx,
		    uint64_t now_ms)
{
	for (struct session *ses = s->all; ses; ses = ses->hh.next) {
		bool down = ses->conn && is_down(ctx, ses->conn);

		if (down && !ses->node_is_down)
			schedule(&s->absent, &ses->absent, now_ms + SESSION_DOUBT_MS);
		else if (ses->conn && (!down || now_ms >= ses->absent.due))
			deadline_remove(&s->absent, &ses->absent);
		ses->node_is_down = down;
	}
}

static bool is_absent(const struct session *ses)
{
	return ses->absent.pos;
}

bool sessions_any_absent(const struct sessions *s)
{
	return deadline_first(&s->absent);
}

bool session_only_absent_hold(const struct sessions *s, uint64_t ino)
{
	const struct hold *all = hold_of(&s->open, ino);

	if (!all || !all->holders)
		return !sessions_settled(s);
	for (const struct hold *h = all->holders; h; h = h->next)
		if (!is_absent(h->session))
			return false;
	return true;
}

bool sessions_settled(const struct sessions *s)
{
	return s->nr_awaited == 0;
}

size_t sessions_count(const struct sessions *s)
{
	return multimap_count(&s->by_conn);
}
