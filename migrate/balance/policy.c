/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance/policy.h"

#include <sys/param.h>

#define SPEEDUP_MIN 1.1
#define SPEED_NOISE 1.2 /* processors within this factor count as equal */

enum {
	WATCH_MS = 3000, /* a new tree is only watched */
	MOVE_MS = 200,
	MOVE_BYTES_PER_MS = 100000, /* gigabit Ethernet */
	RETRY_MS = 5000,
	RETRY_DOUBLINGS = 7,
	SHORT_DIVISOR = 20, /* a node with less of its memory free sheds trees */
	SPARE_DIVISOR = 10, /* a target keeps that much free, so it does not shed them again */
};

/* ---- a node's own load ---- */

/* Noise alone would sooner or later lift a small gain over SPEEDUP_MIN. */
static uint32_t steady_speed(uint32_t known, uint32_t measured)
{
	return MAX(known, measured) - MIN(known, measured) > known / 10 ? measured : known;
}

void load_meter_sample(struct load_meter *m, const struct node_load *sample, uint64_t at_ms)
{
	const uint64_t second = at_ms / POLICY_SAMPLE_MS + POLICY_WINDOW;
	typeof(m->window[0]) *slot = &m->window[second % POLICY_WINDOW];
	const uint32_t speed = steady_speed(m->latest.speed, sample->speed);
	size_t kept = 0;

	if (slot->second != second)
		*slot = (typeof(*slot)){ second, UINT32_MAX, 0 };
	slot->lowest = MIN(slot->lowest, sample->runnable);
	slot->highest = MAX(slot->highest, sample->runnable);

	m->latest = *sample;
	m->latest.speed = speed;
	m->latest.lowest = m->latest.highest = sample->runnable;
	for (size_t i = 0; i < POLICY_WINDOW; i++) {
		if (second - m->window[i].second >= POLICY_WINDOW)
			continue;
		m->latest.lowest = MIN(m->latest.lowest, m->window[i].lowest);
		m->latest.highest = MAX(m->latest.highest, m->window[i].highest);
	}

	for (size_t i = 0; i < m->nr_reservations; i++)
		if (m->reservations[i].until_ms > at_ms)
			m->reservations[kept++] = m->reservations[i];
	m->nr_reservations = kept;
}

void load_meter_depart(struct load_meter *m, uint32_t remaining)
{
	for (size_t i = 0; i < POLICY_WINDOW; i++)
		m->window[i].lowest = MIN(m->window[i].lowest, remaining);
	m->latest.lowest = MIN(m->latest.lowest, remaining);
}

void node_load_add(struct node_load *n, struct demand d)
{
	n->jobs++;
	n->runnable += d.threads;
	n->highest += d.threads;
	n->free_bytes -= MIN(n->free_bytes, d.bytes);
}

struct node_load load_meter_read(const struct load_meter *m)
{
	struct node_load n = m->latest;

	for (size_t i = 0; i < m->nr_reservations; i++)
		node_load_add(&n, m->reservations[i].demand);
	return n;
}

static bool has_room(const struct node_load *n, uint64_t bytes)
{
	return n->free_bytes >= bytes && n->free_bytes - bytes >= n->total_bytes / SPARE_DIVISOR;
}

bool load_meter_admits(const struct load_meter *m, struct demand d, uint32_t highest)
{
	const struct node_load n = load_meter_read(m);
	bool has_idle_processors = (uint64_t)n.highest + d.threads <= n.millicpus / 1000;

	return (n.highest <= highest || has_idle_processors) && has_room(&n, d.bytes);
}

bool load_meter_reserve(struct load_meter *m, const struct reservation *r)
{
	if (m->nr_reservations == POLICY_RESERVATIONS)
		return false;
	m->reservations[m->nr_reservations++] = *r;
	return true;
}

/* ---- the history of a tree ---- */

struct tree_history tree_history_new(uint64_t now_ms, bool has_moved)
{
	return (struct tree_history){ .not_before_ms = now_ms +
						       (has_moved ? POLICY_STAY_MS : WATCH_MS) };
}

/* The mean, rounded: a tree that runs half of the time counts as one thread. */
static uint32_t threads_of(const struct tree_history *h)
{
	uint32_t sum = POLICY_WINDOW / 2;

	for (size_t i = 0; i < POLICY_WINDOW; i++)
		sum += h->threads[i];
	return sum / POLICY_WINDOW;
}

void tree_history_sample(struct tree_history *h, uint32_t threads, uint64_t now_ms)
{
	h->threads[now_ms / POLICY_SAMPLE_MS % POLICY_WINDOW] = threads;
	if (!threads_of(h))
		h->busy_since_ms = 0;
	else if (!h->busy_since_ms)
		h->busy_since_ms = now_ms;
}

void tree_history_fail(struct tree_history *h, uint32_t target, uint64_t now_ms)
{
	h->not_before_ms = now_ms + ((uint64_t)RETRY_MS << MIN(h->failures, RETRY_DOUBLINGS));
	h->failures++;
	h->refusers |= UINT64_C(1) << target % 64;
}

/* ---- comparing nodes ---- */

/* The part of a processor that each of THREADS gets. */
static double share(const struct node_load *n, uint32_t threads)
{
	return MIN(1.0, n->millicpus / 1000.0 / MAX(threads, 1));
}

/* How much faster a thread runs among A_THREADS on A than among B_THREADS on B. */
static double speedup(const struct node_load *a, uint32_t a_threads, const struct node_load *b,
		      uint32_t b_threads)
{
	double speed = (double)a->speed / b->speed;

	if (speed < SPEED_NOISE && speed > 1 / SPEED_NOISE)
		speed = 1;
	return speed * share(a, a_threads) / share(b, b_threads);
}

/* Negative if A has fewer runnable threads for each processor than B. */
static double compare_loads(const struct node_load *a, const struct node_load *b)
{
	return (double)a->runnable * b->millicpus - (double)b->runnable * a->millicpus;
}

/* ---- automatic moves ---- */

static bool is_short_of_memory(const struct node_load *n)
{
	return n->free_bytes < n->total_bytes / SHORT_DIVISOR;
}

bool policy_may_move(const struct node_load *self, const struct tree_history *h, uint64_t now_ms)
{
	return now_ms >= h->not_before_ms && (h->busy_since_ms || is_short_of_memory(self));
}

bool policy_allows(const uint32_t *allowed, size_t nr_allowed, uint32_t node)
{
	for (size_t i = 0; allowed && i < nr_allowed; i++)
		if (allowed[i] == node)
			return true;
	return !allowed;
}

/* A tree that has been busy for some time is expected to stay busy for as long again. */
static bool repays_move(const struct candidate *c, double factor, uint64_t now_ms)
{
	const uint64_t cost_ms = MOVE_MS + c->bytes / MOVE_BYTES_PER_MS,
		       since_ms = c->history->busy_since_ms;

	return since_ms && factor >= SPEEDUP_MIN &&
	       (double)(now_ms - since_ms) * (factor - 1) > (double)cost_ms;
}

/* After such a move, one of the tree's threads would gain by going back. */
static bool overshoots(const struct node_load *self, const struct proposed_move *m)
{
	return !m->is_for_memory && speedup(self, m->remaining + 1, &m->target,
					    m->target.highest + m->demand.threads) >= SPEEDUP_MIN;
}

/* The source counts with its lowest recent load and the target with its highest, so bursts move
 * nothing. */
static bool weigh(const struct node_load *self, const struct candidate *c, uint64_t now_ms,
		  struct proposed_move *m)
{
	const uint32_t threads = threads_of(c->history);

	m->demand = (struct demand){ threads, c->bytes };
	m->remaining = self->lowest - MIN(self->lowest, threads);
	m->speedup = speedup(&m->target, m->target.highest + threads, self, m->remaining + threads);
	m->is_for_memory = is_short_of_memory(self) && c->bytes >= self->total_bytes / 100;
	m->overshoots = overshoots(self, m);
	return policy_allows(c->allowed, c->nr_allowed, m->target.id) &&
	       has_room(&m->target, c->bytes) &&
	       (m->is_for_memory || repays_move(c, m->speedup, now_ms));
}

static bool was_refused(const struct candidate *all, const struct proposed_move *m)
{
	return all[m->candidate].history->refusers >> m->target.id % 64 & 1;
}

static bool is_better(const struct candidate *all, const struct proposed_move *a,
		      const struct proposed_move *b)
{
	if (was_refused(all, a) != was_refused(all, b))
		return was_refused(all, b);
	if (a->is_for_memory != b->is_for_memory)
		return a->is_for_memory;
	if (a->overshoots != b->overshoots)
		return b->overshoots;
	if (all[a->candidate].rank != all[b->candidate].rank)
		return all[a->candidate].rank < all[b->candidate].rank;
	if (a->is_for_memory && a->demand.bytes != b->demand.bytes)
		return a->demand.bytes > b->demand.bytes;
	if (a->speedup != b->speedup)
		return a->speedup > b->speedup;
	if (a->demand.bytes != b->demand.bytes)
		return a->demand.bytes < b->demand.bytes;
	return compare_loads(&a->target, &b->target) < 0;
}

bool policy_propose(const struct node_load *self, const struct node_load *peers, size_t nr_peers,
		    const struct candidate *candidates, size_t nr_candidates, uint64_t now_ms,
		    struct proposed_move *ret)
{
	bool is_found = false;

	for (size_t c = 0; c < nr_candidates; c++) {
		if (!policy_may_move(self, candidates[c].history, now_ms))
			continue;
		for (size_t p = 0; p < nr_peers; p++) {
			struct proposed_move m = { .candidate = c, .target = peers[p] };

			if (weigh(self, &candidates[c], now_ms, &m) &&
			    (!is_found || is_better(candidates, &m, ret))) {
				*ret = m;
				is_found = true;
			}
		}
	}
	return is_found;
}

/* ---- the node `best` ---- */

static bool is_better_node(const struct node_load *a, const struct node_load *b, uint32_t self,
			   struct demand d)
{
	const double factor = speedup(a, a->runnable + d.threads, b, b->runnable + d.threads);

	if (has_room(a, d.bytes) != has_room(b, d.bytes))
		return has_room(a, d.bytes);
	if (factor != 1)
		return factor > 1;
	if (compare_loads(a, b) != 0)
		return compare_loads(a, b) < 0;
	return a->jobs != b->jobs ? a->jobs < b->jobs : a->id == self;
}

const struct node_load *policy_best(const struct node_load *nodes, size_t nr, uint32_t self,
				    struct demand d)
{
	const struct node_load *best = NULL;

	for (size_t i = 0; i < nr; i++)
		if (nodes[i].free_bytes >= d.bytes &&
		    (!best || is_better_node(&nodes[i], best, self, d)))
			best = &nodes[i];
	return best;
}
