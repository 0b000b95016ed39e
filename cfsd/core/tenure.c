/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/tenure.h"

#include <stdlib.h>
#include <utlist.h>

#include "cluster/config/times.h"

struct tenure *tenure_of(const struct tenures *ts, uint64_t session)
{
	struct tenure *t;

	HASH_FIND(by_session, ts->all, &session, sizeof(session), t);
	return t;
}

struct tenure *tenure_alive(const struct tenures *ts, uint64_t id)
{
	struct tenure *t;

	HASH_FIND(by_id, ts->alive, &id, sizeof(id), t);
	return t;
}

struct tenure *tenure_next(const struct tenures *ts, const struct tenure *t)
{
	return t ? t->by_id.next : ts->alive;
}

unsigned tenures_count(const struct tenures *ts)
{
	return HASH_CNT(by_id, ts->alive);
}

/* ---- life ---- */

struct tenure *tenure_find_or_add(struct tenures *ts, uint64_t session)
{
	struct tenure *t = tenure_of(ts, session);

	if (t || !(t = calloc(1, sizeof(*t))))
		return t;
	t->session = session;
	HASH_ADD(by_session, ts->all, session, sizeof(t->session), t);
	return t;
}

void tenure_begin(struct tenures *ts, struct tenure *t, uint64_t id)
{
	t->id = id;
	t->limited = t->recalled = false;
	t->nr_renewals = 0;
	t->waiting_ms = 0;
	t->mount = TENURE_HERE;
	HASH_ADD(by_id, ts->alive, id, sizeof(t->id), t);
}

void tenure_end(struct tenures *ts, struct tenure *t)
{
	if (t->id)
		HASH_DELETE(by_id, ts->alive, t);
	if (t->prev)
		DL_DELETE(ts->ending, t);
	t->prev = NULL;
	t->id = 0;
}

void tenure_forget(struct tenures *ts, uint64_t session)
{
	struct tenure *t = tenure_of(ts, session);

	if (!t)
		return;
	tenure_end(ts, t);
	HASH_DELETE(by_session, ts->all, t);
	free(t);
}

void tenures_release(struct tenures *ts)
{
	while (ts->all)
		tenure_forget(ts, ts->all->session);
}

/* ---- waiting ---- */

static void note_ending(struct tenures *ts, struct tenure *t)
{
	if (t->id && !t->prev)
		DL_APPEND(ts->ending, t);
}

bool tenure_recall(struct tenures *ts, struct tenure *t)
{
	bool tell = !t->recalled && t->mount == TENURE_HERE;

	t->recalled = true;
	note_ending(ts, t);
	if (tell)
		t->since_ms = ts->clock_ms;
	return tell;
}

/* A mount that has lost its session ends its tenure by itself, so one that comes back need not be told again. */
void tenure_note(struct tenures *ts, uint64_t session, enum tenure_mount mount)
{
	struct tenure *t = tenure_of(ts, session);

	if (!t || t->mount == TENURE_OUTLIVED)
		return;
	t->mount = mount;
	if (mount == TENURE_OUTLIVED)
		note_ending(ts, t);
	if (t->recalled && t->nr_renewals == TENURE_RENEWALS_MAX)
		return;
	t->nr_renewals += t->recalled;
	t->since_ms = ts->clock_ms;
}

static uint64_t period_of(const struct tenures *ts)
{
	enum { PERIOD_MS = 5000 };

	return 1 + ts->clock_ms / PERIOD_MS;
}

uint32_t tenures_count_uploaders(const struct tenures *ts)
{
	if (period_of(ts) != ts->upload_period)
		return period_of(ts) == ts->upload_period + 1 ? ts->nr_uploaders : 0;
	return ts->nr_uploaders > ts->nr_uploaders_before ? ts->nr_uploaders : ts->nr_uploaders_before;
}

uint32_t tenure_note_upload(struct tenures *ts, struct tenure *t)
{
	const uint64_t period = period_of(ts);

	if (period != ts->upload_period) {
		ts->nr_uploaders_before = period == ts->upload_period + 1 ? ts->nr_uploaders : 0;
		ts->nr_uploaders = 0;
		ts->upload_period = period;
	}
	ts->nr_uploaders += t->upload_period != period;
	t->upload_period = period;
	return tenures_count_uploaders(ts);
}

void tenures_tick(struct tenures *ts, uint64_t ms)
{
	ts->clock_ms += ms;
}

enum tenure_verdict tenure_judge(const struct tenures *ts, const struct tenure *t, bool node_is_up)
{
	uint64_t waited_ms = t->recalled ? ts->clock_ms - t->since_ms : 0;

	switch (t->mount) {
	case TENURE_HERE:
		return waited_ms < TIME_REVOKE_MS ? TENURE_WAIT : TENURE_FENCE;
	case TENURE_AWAY:
		return waited_ms < (node_is_up ? TIME_OWNER_AWAY_MS : TIME_OWNER_DOWN_MS) ? TENURE_WAIT : TENURE_VOID;
	case TENURE_FENCED:
		return waited_ms < TIME_SILENCE_MS ? TENURE_WAIT : TENURE_VOID;
	case TENURE_OUTLIVED:
		break;
	}
	return TENURE_VOID;
}
