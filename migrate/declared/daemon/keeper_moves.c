/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a keeper moves its run, and when it restarts the run instead. */
#include <errno.h>
#include <stdlib.h>

#include "migrate/declared/daemon/keeper.h"
#include "migrate/guest/progress.h"
#include "migrate/guest/warnings.h"
#include "migrate/move/source.h"
#include "migrate/move/transfer.h"
#include "migrate/plan/depends.h"

enum {
	MOVES_MAX = 2, /* at once */
	MOVE_AGAIN_MS = 10000,
	HOME_DOWN_MS = 3000, /* longer than a restart of its cfsd */
};

static bool starts_again(const struct keeper *k)
{
	return keeper_job(k) && copy_may_restart(keeper_job(k));
}

/* ---- leaving this node ---- */

static void stop_to_leave(struct keeper *k, const char *obstacle)
{
	const bool had_warned = k->move_at_ms != 0;

	k->move_at_ms = uv_now(k->all->svc->loop) + MOVE_AGAIN_MS;
	if (starts_again(k))
		keeper_stop(k, COPY_STOPPED, "it must leave the node, and cannot move: %.*s",
			    (int)strcspn(obstacle, "\n"), obstacle);
	else if (!had_warned)
		output_note(k->output, "it stays until it ends, because it cannot move: %.*s",
			    (int)strcspn(obstacle, "\n"), obstacle);
}

static void moved(void *ctx, int error, const char *reason)
{
	struct keeper *k = ctx;
	char warning[MOVE_WARNING_MAX];

	k->is_moving = false;
	k->all->nr_moving--;
	/* Somebody else may be moving it. */
	if (error == -EBUSY)
		k->move_at_ms = uv_now(k->all->svc->loop) + AGENT_RETRY_MS;
	else if (error && k->guest && k->stay.verdict == STAY_MOVE)
		stop_to_leave(k, reason);
	while (!error && warnings_next(&reason, warning))
		output_note(k->output, "warning about its move: %s", warning);
	keeper_wake_agent(k->all);
	keeper_unref(k);
}

void keeper_move(struct keeper *k)
{
	struct guest *g = k->guest;
	const struct wire_job_definition *def = keeper_job(k)->def;
	pid_t first;

	if (k->is_moving || k->stay.end.state || k->all->nr_moving >= MOVES_MAX ||
	    uv_now(g->svc->loop) < k->move_at_ms)
		return;
	first = k->exit_ms ? 0 : guest_first_process(g);
	if (!k->stay.target) {
		stop_to_leave(k, "no other node can take it");
	} else if (unit_is_container(&k->unit)) {
		stop_to_leave(k, "it is a container");
	} else if (!first) {
		stop_to_leave(k, "its first process has ended");
	} else if (def->count > 1 && !*def->addresses && starts_again(k)) {
		stop_to_leave(k, "cfs service would still find its ports on this node");
	} else if (!*def->addresses && !g->is_vm &&
		   !config_job_allows(keeper_job(k), g->job.home) && starts_again(k)) {
		stop_to_leave(k, "its ports would stay on a node that it may not use");
	} else {
		k->is_moving = true;
		k->all->nr_moving++;
		k->refs++;
		source_start(g->svc, &(struct source_params){ first, g, g->cpid, k->stay.target },
			     moved, k);
	}
}

/* ---- a former node ---- */

struct survey {
	struct keeper *keeper;
	struct depends depends;
};

static void stop_for_home(struct keeper *k, const char *what)
{
	if (k->stay.end.state || k->guest->went_to)
		return;
	k->stay.end.cause = COPY_CAUSE_HOME_DOWN;
	keeper_stop(k, COPY_STOPPED,
		    "it needs its %s on %s, where it was started and which does not answer", what,
		    service_node_name(k->all->svc, k->guest->job.home));
}

static void surveyed(void *ctx, int error, struct tree *tree, const struct plan_logs *logs,
		     char *reasons)
{
	struct survey *s = ctx;
	struct keeper *k = s->keeper;

	(void)tree, (void)logs, (void)reasons;
	k->has_asked_for_sockets = !error;
	for (size_t i = 0; k->guest && k->home_down_ms && i < s->depends.nr; i++)
		if (!strcmp(s->depends.v[i].kind, "socket") &&
		    s->depends.v[i].node == k->guest->job.home)
			stop_for_home(k, "ports");
	depends_release(&s->depends);
	free(s);
	keeper_unref(k);
}

static void ask_for_sockets(struct keeper *k)
{
	struct survey *s = calloc(1, sizeof(*s));
	struct source_params params = { guest_first_process(k->guest), k->guest };
	int r;

	if (!s)
		return;
	s->keeper = k;
	params.depends = &s->depends;
	k->has_asked_for_sockets = true;
	k->refs++;
	r = params.root ? source_plan(k->all->svc, &params, surveyed, s) : -ESRCH;
	if (r)
		surveyed(s, r, NULL, NULL, NULL);
}

void keeper_watch_home(struct keeper *k)
{
	const struct guest *g = k->guest;
	const struct config_node *home;
	struct move_progress progress;
	uint64_t now_ms;
	bool is_waiting;

	if (k->stay.state != STAY_RUNNING || !g->job.moves || k->stay.end.state)
		return;
	home = service_node(g->svc, g->job.home);
	now_ms = uv_now(g->svc->loop);
	/* Home can be up for the cluster, and cut off from this node. */
	is_waiting = transfers_guest_progress(g, &progress) && progress.phase == MOVE_PHASE_WAIT;
	if (home && home->state == NODE_UP && !is_waiting) {
		k->home_down_ms = 0;
		k->has_asked_for_sockets = false;
		return;
	}
	k->home_down_ms = k->home_down_ms ?: now_ms;
	if (now_ms < k->home_down_ms + HOME_DOWN_MS || !starts_again(k))
		return;
	if (is_waiting)
		stop_for_home(k, "local files");
	else if (!k->has_asked_for_sockets)
		ask_for_sockets(k);
}
