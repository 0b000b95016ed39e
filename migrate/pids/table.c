/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/table.h"

#include <ctype.h>
#include <errno.h>
#include <sys/param.h>

#include "common/by_id.h"
#include "common/bytes.h"

enum {
	JOBS_WITH_FULL_LIMITS = 8,
	PID_LIMIT = 1 << 22, /* of Linux */
	HEAD_SIZE = 36,
	ENTRY_SIZE = 16,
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

void pid_table_init(struct pid_table *t, uint32_t home, uint32_t uid, size_t jobs)
{
	const size_t shares = MAX(jobs, JOBS_WITH_FULL_LIMITS);

	*t = (struct pid_table){
		.home = home,
		.uid = uid,
		.own_max = (uint32_t)((size_t)PID_TABLE_OWN_MAX * JOBS_WITH_FULL_LIMITS / shares),
		.others_max =
			(uint32_t)((size_t)PID_TABLE_OTHERS_MAX * JOBS_WITH_FULL_LIMITS / shares),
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
	t->v[t->nr++] = (struct pid_entry){ p->pid, flags_of(t, p), p->start_ticks };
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

/* Adds processes with FLAGS up to their limit. */
static void add_kind(struct pid_table *t, const struct home_view *view, uint32_t flags,
		     bool with_young)
{
	const size_t max = flags & PID_OWN ? t->own_max : t->others_max;
	size_t nr = 0;

	for (size_t i = 0; i < t->nr; i++)
		nr += t->v[i].flags == flags;
	for (size_t i = 0; i < view->nr && nr < max; i++)
		if (is_candidate(t, &view->v[i], flags) && (with_young || !view->v[i].is_young))
			nr += add(t, &view->v[i]);
}

size_t pid_table_fill(struct pid_table *t, const struct home_view *view)
{
	size_t left_out = 0;

	t->boot = view->boot;
	add_kind(t, view, PID_OWN, true);
	add_kind(t, view, 0, true);
	for (size_t i = 0; i < view->nr; i++)
		left_out += is_candidate(t, &view->v[i], PID_OWN) && !find_any(t, view->v[i].pid);
	return left_out;
}

/* Updates E. False: it goes. */
static bool survives(const struct pid_table *t, const struct home_view *view, struct pid_entry *e)
{
	const struct home_process *p = BY_ID_FIND(view->v, view->nr, e->pid);
	const bool has_rebooted = t->boot != view->boot;

	if (e->flags & PID_RETIRED)
		return !has_rebooted;
	if (!has_rebooted && p && p->start_ticks == e->start_ticks) {
		e->flags = flags_of(t, p);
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

		has_changed |= !stays || e.flags != t->v[i].flags;
		if (stays)
			t->v[kept++] = e;
	}
	t->nr = kept;
	if (t->boot != view->boot)
		t->since_ticks = 0;
	t->boot = view->boot;
	add_kind(t, view, PID_OWN, true);
	add_kind(t, view, 0, false);
	return has_changed || t->nr != kept;
}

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
	for (size_t i = 0; i < t->nr; i++, p += ENTRY_SIZE) {
		put_le32(p, t->v[i].pid);
		put_le32(p + 4, t->v[i].flags);
		put_le64(p + 8, t->v[i].start_ticks);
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
	};
	for (const uint8_t *p = head + HEAD_SIZE; p < head + len; p += ENTRY_SIZE) {
		const struct pid_entry e = { get_le32(p), get_le32(p + 4), get_le64(p + 8) };

		if (e.pid <= 1 || e.pid >= PID_LIMIT || find_any(&t, e.pid))
			return -EBADMSG;
		t.v[t.nr++] = e;
	}
	*ret_table = t;
	return 0;
}
