/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/table.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "common/by_id.h"
#include "common/bytes.h"

enum {
	JOBS_WITH_FULL_LIMITS = 8,
	PID_LIMIT = 1 << 22, /* of Linux */
	PID_AFTER_WRAP = 300,
	HEAD_SIZE = 52,
	ENTRY_SIZE = 24,
	/* With these, an older node too lists new processes at once, and keeps the session id. */
	LEGACY_FLAGS = 1 << 2 | 1 << 4,
};

static void add_number(uint32_t number, uint32_t *numbers, size_t *nr, size_t max)
{
	for (size_t i = 0; i < *nr; i++)
		if (numbers[i] == number)
			return;
	if (number > 1 && number < PID_LIMIT && *nr < max)
		numbers[(*nr)++] = number;
}

void pid_table_find_numbers(const char *args, size_t len, uint32_t *numbers, size_t *nr, size_t max)
{
	uint32_t number = 0;

	for (size_t i = 0; i <= len; i++) {
		const unsigned char c = i < len ? (unsigned char)args[i] : 0;

		if (isdigit(c)) {
			number = MIN(number * 10 + (uint32_t)(c - '0'), PID_LIMIT);
		} else if (isalpha(c) || c == '_' || c == '.') {
			number = PID_LIMIT; /* a part of a word */
		} else {
			add_number(number, numbers, nr, max);
			number = 0;
		}
	}
}

static uint32_t share_of(size_t limit, size_t jobs)
{
	return (uint32_t)(limit * JOBS_WITH_FULL_LIMITS / MAX(jobs, JOBS_WITH_FULL_LIMITS));
}

void pid_table_init(struct pid_table *t, uint32_t home, uint32_t uid, size_t jobs)
{
	*t = (struct pid_table){
		.home = home,
		.uid = uid,
		.own_max = share_of(PID_TABLE_OWN_MAX, jobs),
		.others_max = share_of(PID_TABLE_OTHERS_MAX, jobs),
		.ahead_max = share_of(PID_TABLE_AHEAD_MAX, jobs),
		.legacy_flags = LEGACY_FLAGS,
	};
}

static const struct pid_entry *find_any(const struct pid_table *t, uint32_t pid)
{
	for (size_t i = 0; i < t->nr; i++)
		if (t->v[i].pid == pid)
			return &t->v[i];
	return NULL;
}

const struct pid_entry *pid_table_find(const struct pid_table *t, uint32_t pid)
{
	const struct pid_entry *e = find_any(t, pid);

	return e && !(e->flags & PID_RETIRED) ? e : NULL;
}

static uint32_t flags_of(const struct pid_table *t, const struct home_process *p)
{
	return p->uid == t->uid || p->saved_uid == t->uid ? PID_OWN : 0;
}

static bool add(struct pid_table *t, const struct home_process *p)
{
	if (t->nr == PID_TABLE_MAX || find_any(t, p->pid))
		return false;
	t->v[t->nr++] = (struct pid_entry){ p->pid, flags_of(t, p), p->start_ticks, p->looks };
	return true;
}

void pid_table_add_named(struct pid_table *t, const struct home_process *p)
{
	add(t, p);
}

static bool is_candidate(const struct pid_table *t, const struct home_process *p, uint32_t flags)
{
	return !p->is_minor && p->start_ticks >= t->since_ticks && flags_of(t, p) == flags;
}

static size_t room_for(const struct pid_table *t, uint32_t flags)
{
	const size_t max = flags & PID_OWN ? t->own_max : t->others_max;
	size_t nr = 0;

	for (size_t i = 0; i < t->nr; i++)
		nr += t->v[i].flags == flags;
	return max - MIN(nr, max);
}

bool pid_table_hampers_search(const struct pid_table *t)
{
	for (const struct pid_entry *e = t->v; e < t->v + t->nr; e++)
		if (!(e->flags & (PID_AHEAD | PID_RETIRED)) && !e->looks.identity)
			return true;
	return !room_for(t, PID_OWN) || !room_for(t, 0);
}

/* Adds processes with FLAGS up to their limit. */
static void add_kind(struct pid_table *t, const struct home_view *view, uint32_t flags)
{
	size_t room = room_for(t, flags);

	for (size_t i = 0; i < view->nr && room; i++)
		if (is_candidate(t, &view->v[i], flags))
			room -= add(t, &view->v[i]);
}

void pid_table_fill(struct pid_table *t, const struct home_view *view)
{
	t->boot = view->boot;
	add_kind(t, view, PID_OWN);
	add_kind(t, view, 0);
}

/* ---- home's next pids ---- */

static uint32_t next_pid(const struct home_view *view, uint32_t pid)
{
	return pid + 1 < view->pid_max ? pid + 1 : PID_AFTER_WRAP;
}

/* How many pids the kernel passes after FROM until it has reached TO. */
static uint32_t distance(const struct home_view *view, uint32_t from, uint32_t to)
{
	return to >= from ? to - from : view->pid_max - from + to - PID_AFTER_WRAP;
}

/* A pid stays for one more view after it is handed out, since its fork may be under way. */
static bool is_ahead(const struct pid_table *t, const struct home_view *view, uint32_t pid)
{
	return pid != view->settled_pid && !BY_ID_FIND(view->v, view->nr, pid) &&
	       distance(view, view->settled_pid, pid) <=
		       distance(view, view->settled_pid, view->last_pid) + t->ahead_max;
}

/* If home uses the pids up faster than the job's node hears of them, placeholders are in vain. */
static void add_ahead(struct pid_table *t, const struct home_view *view)
{
	uint32_t pid = view->last_pid;

	if (!pid || distance(view, view->settled_pid, view->last_pid) > t->ahead_max)
		return;
	for (uint32_t i = 0; i < t->ahead_max && t->nr < PID_TABLE_MAX; i++) {
		pid = next_pid(view, pid);
		if (!find_any(t, pid) && is_ahead(t, view, pid))
			t->v[t->nr++] = (struct pid_entry){ .pid = pid,
							    .flags = PID_OWN | PID_AHEAD,
							    .start_ticks = view->now_ticks };
	}
}

/* ---- updates ---- */

/* Updates E. False: it goes. */
static bool survives(const struct pid_table *t, const struct home_view *view, struct pid_entry *e)
{
	const struct home_process *p = BY_ID_FIND(view->v, view->nr, e->pid);
	const bool has_rebooted = t->boot != view->boot;

	if (e->flags & PID_RETIRED)
		return !has_rebooted;
	if (e->flags & PID_AHEAD)
		return !has_rebooted && is_ahead(t, view, e->pid);
	if (!has_rebooted && p && p->start_ticks == e->start_ticks) {
		e->flags = flags_of(t, p);
		e->looks = p->looks;
		return true;
	}
	if (view->has_moved(view->ctx, e->pid))
		return true;
	if (!has_rebooted || !(e->flags & PID_OWN))
		return false;
	/* A new boot hands out the same pids again, sooner than a waiting job may look. */
	e->flags = PID_RETIRED;
	return true;
}

bool pid_table_update(struct pid_table *t, const struct home_view *view)
{
	bool has_changed = t->boot != view->boot;
	uint32_t kept = 0;

	for (size_t i = 0; i < t->nr; i++) {
		struct pid_entry e = t->v[i];
		const bool stays = survives(t, view, &e);

		has_changed |= !stays || e.flags != t->v[i].flags ||
			       e.looks.identity != t->v[i].looks.identity;
		if (stays)
			t->v[kept++] = e;
	}
	t->nr = kept;
	if (t->boot != view->boot)
		t->since_ticks = 0;
	pid_table_fill(t, view);
	add_ahead(t, view);
	return has_changed || t->nr != kept;
}

static void drop(struct pid_table *t, uint32_t pid)
{
	const struct pid_entry *e = find_any(t, pid);

	if (e)
		t->v[e - t->v] = t->v[--t->nr];
}

/* After a reboot nothing changes before the whole table does. */
void pid_table_update_one(struct pid_table *t, const struct home_view *view, uint32_t pid)
{
	const struct home_process *p = BY_ID_FIND(view->v, view->nr, pid);
	const struct pid_entry *e = find_any(t, pid);

	if (t->boot != view->boot)
		return;
	if (e && (e->flags & PID_AHEAD || !survives(t, view, &t->v[e - t->v])))
		drop(t, pid);
	if (p && (!p->is_minor || p->is_nested))
		add(t, p);
}

int pid_table_copy_entry(struct pid_table *t, const struct pid_table *from, uint32_t pid)
{
	const struct pid_entry *old = find_any(t, pid), *e = find_any(from, pid);

	if (t->boot != from->boot || (old && e ? !memcmp(old, e, sizeof(*e)) : !old && !e))
		return 0;
	drop(t, pid);
	if (e && t->nr == PID_TABLE_MAX)
		return -ENOSPC;
	if (e)
		t->v[t->nr++] = *e;
	return 1;
}

bool pid_entry_is_news(const struct pid_entry *e, const struct pid_table *known)
{
	const struct pid_entry *old = pid_table_find(known, e->pid);

	return e->looks.identity && !(e->flags & PID_RETIRED) &&
	       (!old || old->start_ticks != e->start_ticks ||
		old->looks.identity != e->looks.identity ||
		old->looks.activity != e->looks.activity);
}

/* ---- bytes ---- */

size_t pid_table_pack(const struct pid_table *t, uint8_t ret_bytes[PID_TABLE_PACKED_MAX])
{
	uint8_t *p = ret_bytes + HEAD_SIZE;

	put_le64(ret_bytes, t->boot);
	put_le64(ret_bytes + 8, t->since_ticks);
	put_le32(ret_bytes + 16, t->home);
	put_le32(ret_bytes + 20, t->uid);
	put_le32(ret_bytes + 24, t->has_root);
	put_le32(ret_bytes + 28, t->own_max);
	put_le32(ret_bytes + 32, t->others_max);
	put_le32(ret_bytes + 36, t->ahead_max);
	put_le32(ret_bytes + 40, t->gid);
	put_le32(ret_bytes + 44, t->legacy_flags);
	put_le32(ret_bytes + 48, t->spare);
	for (size_t i = 0; i < t->nr; i++, p += ENTRY_SIZE) {
		put_le32(p, t->v[i].pid);
		put_le32(p + 4, t->v[i].flags);
		put_le64(p + 8, t->v[i].start_ticks);
		put_le32(p + 16, t->v[i].looks.identity);
		put_le32(p + 20, t->v[i].looks.activity);
	}
	return (size_t)(p - ret_bytes);
}

int pid_table_unpack(const void *bytes, size_t len, struct pid_table *ret_table)
{
	const uint8_t *head = bytes;
	struct pid_table t;

	if (len < HEAD_SIZE || len > PID_TABLE_PACKED_MAX || (len - HEAD_SIZE) % ENTRY_SIZE)
		return -EBADMSG;
	t = (struct pid_table){
		.boot = get_le64(head),
		.since_ticks = get_le64(head + 8),
		.home = get_le32(head + 16),
		.uid = get_le32(head + 20),
		.has_root = get_le32(head + 24),
		.own_max = get_le32(head + 28),
		.others_max = get_le32(head + 32),
		.ahead_max = MIN(get_le32(head + 36), PID_TABLE_AHEAD_MAX),
		.gid = get_le32(head + 40),
		.legacy_flags = get_le32(head + 44),
		.spare = get_le32(head + 48),
	};
	for (const uint8_t *p = head + HEAD_SIZE; p < head + len; p += ENTRY_SIZE) {
		const struct pid_entry e = { get_le32(p),
					     get_le32(p + 4),
					     get_le64(p + 8),
					     { get_le32(p + 16), get_le32(p + 20) } };

		if (e.pid <= 1 || e.pid >= PID_LIMIT || find_any(&t, e.pid))
			return -EBADMSG;
		t.v[t.nr++] = e;
	}
	*ret_table = t;
	return 0;
}
