/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A round: survey the processes -> refresh the loads -> propose -> reserve at the target -> move.
 */
#include "migrate/balance/balancer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <utlist.h>

#include "cluster/config/config_balance.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/balance/best.h"
#include "migrate/balance/decisions.h"
#include "migrate/balance/loads.h"
#include "migrate/balance/survey.h"
#include "migrate/guest/guest.h"
#include "migrate/move/source.h"
#include "migrate/process/tree.h"

enum {
	SEARCH_MS = 3000, /* between two searches for listed programs */
	REST_MS = 2000, /* after a round without a move, no other node is asked for so long */
	LISTS_MAX = 64, /* different lists of allowed nodes in one round */
};

struct watched {
	uint32_t pid;
	uint64_t start;
	struct tree_history history;
	char failure[64]; /* the start of the last reason */
	bool is_candidate;
	uint32_t rank;
};

struct process_balancer {
	struct service *svc;
	bool is_awake, is_in_round, is_moving;
	uint64_t surveyed_ms, rest_until_ms, guests_hash;
	size_t turn; /* the tree with which a round begins, so that each gets to be first */

	uv_work_t work;
	const struct config *config; /* for the worker */
	struct survey survey;
	int survey_error;
	struct watched *watched; /* after a survey, in step with it */
	size_t nr_watched;

	/* the move under way */
	struct surveyed moving;
	uint32_t target, remaining;
	struct msg_load_reserve_req reserve;
	struct decision decision;
};

static bool takes_part(struct service *svc, uint32_t node)
{
	const struct config_node *n = service_node(svc, node);

	return n && config_node_balances(svc->config, n);
}

/* ---- the move ---- */

/* A process that can never move must not push all other decisions out of the list. */
static bool is_repeated(struct watched *w, const char *reason)
{
	bool is_same = *w->failure && !strncmp(w->failure, reason, sizeof(w->failure) - 1);

	snprintf(w->failure, sizeof(w->failure), "%.*s", (int)sizeof(w->failure) - 1, reason);
	return is_same;
}

static void moved(void *ctx, int error, const char *reason)
{
	struct process_balancer *b = ctx;
	struct watched *w = BY_ID_FIND(b->watched, b->nr_watched, b->moving.pid);

	b->is_moving = false;
	b->surveyed_ms = 0;
	if (error && w)
		tree_history_fail(&w->history, b->target, uv_now(b->svc->loop));
	if (error && (tree_has_ended((pid_t)b->moving.pid) || (w && is_repeated(w, reason))))
		return;
	if (error) {
		reason = *reason ? reason : strerror(-error);
		snprintf(b->decision.failure, sizeof(b->decision.failure), "%.*s",
			 (int)strcspn(reason, "\n"), reason);
	} else {
		loads_depart(b->svc, b->remaining);
	}
	decisions_add(b->svc, &b->decision);
}

static void reserved(void *ctx, int status, const void *rep)
{
	struct process_balancer *b = ctx;
	const struct source_params params = {
		.root = (pid_t)b->moving.pid,
		.guest = guest_by_pidns(b->svc, b->moving.pidns),
		.cpid = b->decision.cpid,
		.target = b->target,
		.is_automatic = true,
	};
	struct tree_proc now;

	(void)rep;
	if (status || tree_proc_read(params.root, &now) || now.start != b->moving.start ||
	    mobility_of(params.root).balance != MOBILITY_BALANCED)
		b->is_moving = false;
	else
		source_start(b->svc, &params, moved, b);
}

/* The files of a process that its user may not inspect belong to root. */
static uint32_t owner_of(uint32_t pid)
{
	struct stat st;

	return stat(PROC_PATH("%u/fd", pid), &st) ? 0 : st.st_uid;
}

static void explain(struct service *svc, const struct node_load *self,
		    const struct proposed_move *m, struct decision *d)
{
	const char *from = service_node_name(svc, self->id),
		   *to = service_node_name(svc, m->target.id);

	snprintf(d->from, sizeof(d->from), "%s", from);
	snprintf(d->to, sizeof(d->to), "%s", to);
	if (m->is_for_memory)
		snprintf(d->why, sizeof(d->why),
			 "it uses %" PRIu64 " MiB of memory: %s had %" PRIu64
			 " MiB free, and %s had %" PRIu64,
			 m->demand.bytes >> 20, from, self->free_bytes >> 20, to,
			 m->target.free_bytes >> 20);
	else
		snprintf(d->why, sizeof(d->why),
			 "it should run %.1f times as fast there: %s had %u runnable threads for "
			 "%g processors, and %s had %u for %g at %.0f %% of the speed",
			 m->speedup, from, self->lowest, self->millicpus / 1000.0, to,
			 m->target.highest, m->target.millicpus / 1000.0,
			 100.0 * m->target.speed / self->speed);
}

static void start_move(struct process_balancer *b, const struct node_load *self,
		       const struct surveyed *p, const struct proposed_move *m)
{
	const struct guest *g = guest_by_pidns(b->svc, p->pidns);
	const uint32_t cpid = guest_cpid(b->svc, g, p->nspid, (pid_t)p->pid);

	b->is_moving = true;
	b->moving = *p;
	b->target = m->target.id;
	b->remaining = m->remaining;
	b->decision = (struct decision){ .cpid = cpid, .owner = owner_of(p->pid) };
	memcpy(b->decision.name, p->name, sizeof(p->name));
	explain(b->svc, self, m, &b->decision);
	b->reserve = (struct msg_load_reserve_req){ .cpid = cpid,
						    .threads = m->demand.threads,
						    .bytes = m->demand.bytes,
						    .is_automatic = 1,
						    .highest = m->target.highest };
	loads_reserve(b->svc, b->target, &b->reserve, reserved, b);
}

/* ---- the proposal ---- */

struct loaded_lists {
	size_t nr;
	uint64_t ids[LISTS_MAX];
	struct mignodes lists[LISTS_MAX];
};

/* NULL: the list is unknown, or has to wait for another round. */
static const struct mignodes *list_by_id(struct service *svc, struct loaded_lists *l, uint64_t id)
{
	for (size_t i = 0; i < l->nr; i++)
		if (l->ids[i] == id)
			return &l->lists[i];
	if (l->nr == LISTS_MAX || mignodes_load(svc->conf.run_dir, id, &l->lists[l->nr]))
		return NULL;
	l->ids[l->nr] = id;
	return &l->lists[l->nr++];
}

static size_t list_candidates(struct process_balancer *b, struct loaded_lists *lists,
			      struct candidate *ret)
{
	size_t nr = 0;

	for (size_t k = 0; k < b->nr_watched; k++) {
		const size_t i = (b->turn + k) % b->nr_watched;
		const struct watched *w = &b->watched[i];
		const struct mignodes *l = w->is_candidate ?
						   list_by_id(b->svc, lists, b->survey.v[i].list) :
						   NULL;

		if (l)
			ret[nr++] = (struct candidate){
				i,	 &w->history,		b->survey.v[i].demand.bytes,
				w->rank, l->nr ? l->ids : NULL, l->nr
			};
	}
	return nr;
}

static void propose(void *ctx)
{
	struct process_balancer *b = ctx;
	const uint64_t now_ms = uv_now(b->svc->loop);
	size_t nr_nodes, nr_peers = 0;
	_cleanup_free_ struct node_load *peers = loads_of_targets(b->svc, NULL, &nr_nodes);
	_cleanup_free_ struct candidate *candidates = calloc(b->nr_watched, sizeof(*candidates));
	_cleanup_free_ struct loaded_lists *lists = calloc(1, sizeof(*lists));
	struct proposed_move m;
	struct node_load self;

	b->is_in_round = false;
	if (!candidates || !lists || !loads_get(b->svc, b->svc->conf.node_id, &self) ||
	    !takes_part(b->svc, self.id))
		return;
	for (size_t i = 0; i < nr_nodes; i++)
		if (peers[i].id != self.id && takes_part(b->svc, peers[i].id))
			peers[nr_peers++] = peers[i];
	if (policy_propose(&self, peers, nr_peers, candidates,
			   list_candidates(b, lists, candidates), now_ms, &m))
		start_move(b, &self, &b->survey.v[candidates[m.candidate].index], &m);
	else
		b->rest_until_ms = now_ms + REST_MS;
}

/* Gives the turn to the next tree that could move. */
static bool next_turn(struct process_balancer *b, const struct node_load *self)
{
	for (size_t k = 0; k < b->nr_watched; k++) {
		b->turn = (b->turn + 1) % b->nr_watched;
		if (b->watched[b->turn].is_candidate &&
		    policy_may_move(self, &b->watched[b->turn].history, uv_now(b->svc->loop)))
			return true;
	}
	return false;
}

static void own_load_known(void *ctx)
{
	struct process_balancer *b = ctx;
	struct service *svc = b->svc;
	struct mignodes allowed;
	struct node_load self;

	/* surveyed_ms is 0 if a move has ended since the survey. */
	if (b->is_moving || !b->surveyed_ms || uv_now(svc->loop) < b->rest_until_ms ||
	    !loads_get(svc, svc->conf.node_id, &self) || !next_turn(b, &self)) {
		b->is_in_round = false;
		return;
	}
	/* A random sample of a large cluster could miss all nodes that a tree is allowed. */
	if (svc->config->nr_nodes > POLICY_PEERS &&
	    !mignodes_load(svc->conf.run_dir, b->survey.v[b->turn].list, &allowed))
		loads_refresh(svc, LOADS_TARGETS, &allowed, propose, b);
	else
		loads_refresh(svc, LOADS_TARGETS, NULL, propose, b);
}

/* ---- the survey ---- */

/* The first process of G, if P is that or one of its descendants. */
static const struct surveyed *root_of_job(const struct survey *s, const struct surveyed *p,
					  const struct guest *g)
{
	for (size_t steps = 0; g && p && steps < s->nr; steps++) {
		if (p->nspid == g->root)
			return p;
		p = BY_ID_FIND(s->v, s->nr, p->parent);
	}
	return NULL;
}

/*
 * A part of a job leaves a stub behind, which ties the rest to this node. So whole jobs go first,
 * and a part goes only if the rest is busy too. Of other trees the smallest goes first.
 */
static struct watched watch(struct process_balancer *b, const struct surveyed *p)
{
	const uint64_t now_ms = uv_now(b->svc->loop);
	const struct watched *old = BY_ID_FIND(b->watched, b->nr_watched, p->pid);
	const struct guest *g = guest_by_pidns(b->svc, p->pidns);
	const struct surveyed *root = root_of_job(&b->survey, p, g);
	const bool goes_with_root = root && root != p && !root->must_stay &&
				    root->demand.threads <= p->demand.threads;
	struct watched w = { .pid = p->pid, .start = p->start };

	/* A tree that is still being restored is in another pid namespace, but not yet in a job. */
	if (old && old->start == p->start)
		w = *old;
	else
		w.history = tree_history_new(now_ms,
					     g ? g->job.moves > 0 :
						 p->pidns != tree_namespace(getpid(), "pid"));
	w.is_candidate = !p->must_stay && !goes_with_root;
	w.rank = root == p ? 0 : p->nr_processes;
	tree_history_sample(&w.history, p->demand.threads, now_ms);
	return w;
}

/* [worker] */
static void run_survey(uv_work_t *work)
{
	struct process_balancer *b = work->data;

	survey_release(&b->survey);
	b->survey_error = survey_balanced(&b->survey, b->config->balanced_programs);
}

static void surveyed(uv_work_t *work, int status)
{
	struct process_balancer *b = work->data;
	struct watched *all = status || b->survey_error ? NULL :
							  calloc(b->survey.nr + 1, sizeof(*all));

	config_set(&b->config, NULL);
	b->is_awake |= !all || b->survey.nr;
	b->is_in_round = all && b->survey.nr;
	if (!all)
		return;
	for (size_t i = 0; i < b->survey.nr; i++)
		all[i] = watch(b, &b->survey.v[i]);
	free(b->watched);
	b->watched = all;
	b->nr_watched = b->survey.nr;
	if (b->is_in_round)
		loads_refresh(b->svc, LOADS_OWN, NULL, own_load_known, b);
}

/* Changes when a job starts or arrives, which may be a balanced one. */
static uint64_t hash_guests(const struct service *svc)
{
	const struct guest *g;
	uint64_t hash = 0;

	LL_FOREACH(svc->guests, g) {
		hash = hash * 1000003 + (g->running ? (uint64_t)g->job.root : 0);
	}
	return hash;
}

void balancer_tick(struct service *svc)
{
	struct process_balancer *b = svc->balancer;
	const uint64_t now_ms = uv_now(svc->loop), hash = hash_guests(svc);

	b->is_awake |= hash != b->guests_hash;
	b->guests_hash = hash;
	if (b->is_in_round || svc->adopting || !takes_part(svc, svc->conf.node_id))
		return;
	if (b->is_awake ? now_ms / POLICY_SAMPLE_MS == b->surveyed_ms / POLICY_SAMPLE_MS :
			  !*svc->config->balanced_programs || now_ms - b->surveyed_ms < SEARCH_MS)
		return;
	b->is_awake = false;
	b->is_in_round = true;
	b->surveyed_ms = now_ms;
	config_set(&b->config, svc->config);
	uv_queue_work(svc->loop, &b->work, run_survey, surveyed);
}

void balancer_wake(struct service *svc)
{
	svc->balancer->is_awake = true;
}

int balancer_start(struct service *svc)
{
	struct process_balancer *b = calloc(1, sizeof(*b));

	if (!b)
		return -ENOMEM;
	b->svc = svc;
	b->work.data = b;
	b->is_awake = true;
	svc->balancer = b;
	best_handlers(svc);
	return loads_start(svc) ?: decisions_start(svc);
}
