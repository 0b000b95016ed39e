/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/ledger.h"

#include <stdlib.h>
#include <string.h>

#include "common/by_id.h"
#include "common/hash.h"

/* A filesystem that does not answer is mostly just getting another server. It is probed alone, for a round disturbs the mounts of all. */
enum { PROBE_MS = 50, PROBE_UNASKED_MS = 250, WHOLE_MS = 3000 };

static void close_account(struct ledger *l, struct account *a)
{
	HASH_DEL(l->accounts, a);
	free(a->recalls);
	free(a);
}

void ledger_release(struct ledger *l)
{
	while (l->accounts)
		close_account(l, l->accounts);
}

struct account *ledger_open(struct ledger *l, struct quota_id id)
{
	l->has_news = true;
	return HASH_LOOKUP_OR_ADD(l->accounts, id, id);
}

void ledger_tick(struct ledger *l, uint64_t committed, uint64_t now_ms)
{
	struct account *a, *next;

	HASH_ITER(hh, l->accounts, a, next) {
		if (committed >= a->rest_lsn)
			a->rest_lsn = 0;
		if (a->is_asked || a->is_due)
			l->has_news = true;
		else if (!a->is_running && !a->rest_lsn && now_ms >= a->rest_ms)
			close_account(l, a);
	}
}

/* ---- asks ---- */

enum ledger_verdict account_judge(const struct account *a, const struct pool *p, bool in_force, const struct pool_ask *ask, uint64_t since,
				  uint64_t clock_ms)
{
	bool has_had_round = !a->is_running && a->nr_rounds > since && a->set_lsn == p->set_lsn;

	/* The answer to that recall would lower the share below the grant. */
	if (BY_ID_FIND(a->recalls, a->nr_recalls, ask->fs))
		return LEDGER_WAIT;
	if (!pool_has_limits(p))
		return LEDGER_GRANT;
	/* A new limit does not stop everybody because one filesystem is away: it is in force only when that is back. */
	if ((in_force || has_had_round) && pool_fits(p, ask, clock_ms))
		return LEDGER_GRANT;
	if (has_had_round && a->nr_clean >= 2)
		return LEDGER_EXACT;
	if (has_had_round && a->silent && ask->forced)
		return LEDGER_GRANT;
	return a->is_running ? LEDGER_WAIT : LEDGER_ROUND;
}

/* A recall that overtook the grant would make it void, and two filesystems could go on so for ever. */
void account_granted(struct account *a, uint64_t lsn)
{
	a->nr_clean = 0;
	a->is_spoiled = true;
	a->rest_lsn = lsn;
}

/* ---- rounds ---- */

bool account_begin(struct account *a, const struct pool *p, uint64_t now_ms)
{
	if (a->is_running || a->rest_lsn || now_ms < a->rest_ms)
		return false;
	if (a->set_lsn != p->set_lsn)
		a->nr_clean = a->silent = 0;
	/* The others may have freed enough meanwhile. */
	a->probed = a->is_asked && now_ms >= a->whole_ms + WHOLE_MS ? 0 : a->silent;
	if (!a->probed)
		a->whole_ms = now_ms;
	a->nr_rounds++;
	a->is_running = true;
	a->is_due = false;
	a->is_spoiled = a->probed;
	a->silent = 0;
	a->set_lsn = p->set_lsn;
	return true;
}

bool account_recall(struct account *a, uint32_t fs)
{
	if (BY_ID_ADD(a->recalls, a->nr_recalls, fs))
		return true;
	a->silent = fs;
	return false;
}

void account_answered(struct account *a, uint32_t fs, const uint64_t taken[QUOTA_AMOUNTS])
{
	struct account_recall *r = BY_ID_FIND(a->recalls, a->nr_recalls, fs);

	r->state = taken ? RECALL_ANSWERED : RECALL_FAILED;
	if (taken)
		memcpy(r->taken, taken, sizeof(r->taken));
}

static bool end_round(struct account *a, const struct pool *p, uint64_t now_ms)
{
	bool is_clean = !a->silent && !a->is_spoiled && a->set_lsn == p->set_lsn;

	a->is_running = false;
	a->nr_clean = is_clean ? a->nr_clean + 1 : 0;
	if (a->silent)
		a->rest_ms = now_ms + (a->is_asked ? PROBE_MS : PROBE_UNASKED_MS);
	return is_clean;
}

bool account_collect(struct account *a, struct pool *p, uint64_t now_ms)
{
	for (size_t i = a->nr_recalls; i-- > 0;) {
		const struct account_recall r = a->recalls[i];

		if (r.state == RECALL_SENT)
			continue;
		if (r.state == RECALL_FAILED || pool_take_back(p, r.fs, r.taken) < 0)
			a->silent = r.fs;
		BY_ID_REMOVE(a->recalls, a->nr_recalls, r.fs);
	}
	return a->is_running && !a->nr_recalls && end_round(a, p, now_ms);
}
