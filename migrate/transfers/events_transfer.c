/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The events and hooks of a move. On the source each pre-move is followed by one post-move or one
 * move-failed. The target records post-move, so that the event outlives a drained source.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "migrate/events/job_events.h"
#include "migrate/move/load.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

static void begin(struct source *s, enum event_kind kind, struct event_draft *d)
{
	const struct job_identity *kept = s->transfers.state[TRANSFER_events];
	const struct job_identity identity = kept ? *kept : job_identity_read(0);
	const struct job_event e = {
		.kind = kind,
		.job = s->job,
		.cpid = s->p.cpid,
		.home = s->home,
		.from = s->svc->conf.node_id,
		.to = s->p.target,
		.identity = &identity,
	};

	job_event_begin(s->svc, &e, d);
	if (!s->restarted && !s->p.is_automatic && kind != EVENT_POST_MOVE)
		event_add_number(d, "by", s->p.uid);
}

static void hooks_finished(void *ctx, const char *hook, const char *reason)
{
	struct source *s = ctx;
	struct tree_proc now;

	if (hook)
		source_fail(s, -EPERM, "the hook %s on %s refused the move: %s", basename(hook),
			    s->svc->events->node_name, reason);
	/* Hooks can take so long that the pid belongs to another user's process by now. */
	else if (tree_proc_read(s->p.root, &now) < 0 || now.start != s->tree.procs[0].start)
		source_fail(s, -ESRCH, "the process ended while the pre-move hooks ran");
	source_stage_release(s);
}

static void before_move(struct source *s)
{
	struct event_draft d;
	const struct hook_request hooks = { &d, s->job, s->p.uid, hooks_finished, s };
	struct job_identity *identity;
	int r;

	identity = source_state_new(s, TRANSFER_events, sizeof(*identity));
	if (!identity)
		return;
	*identity = job_identity_read(s->p.root);
	begin(s, EVENT_PRE_MOVE, &d);
	if (s->p.dry)
		event_add_number(&d, "dry_run", 1);
	else
		events_record(s->svc, &d);
	event_add_number(&d, "local_pid", (uint64_t)s->p.root);
	r = events_run_hooks(s->svc, &hooks);
	if (r > 0)
		source_stage_hold(s);
	else if (r < 0)
		source_fail(s, r, "%s cannot run its pre-move hooks: %s; try again later",
			    s->svc->events->node_name, events_hooks_error(r));
}

/* A writer of `goto` and the balancer get no output. */
static void publish_warnings(struct source *s)
{
	const char *text = s->reason;
	char warning[MOVE_WARNING_MAX];
	struct event_draft d;

	if (!strncmp(text, VM_PAUSED, strlen(VM_PAUSED)))
		warnings_next(&text, warning); /* This one is the result. */
	while (warnings_next(&text, warning)) {
		begin(s, EVENT_MOVE_WARNING, &d);
		event_add(&d, "reason", warning);
		events_record(s->svc, &d);
	}
}

static void publish_outcome(struct source *s)
{
	/* A move that a restarted daemon has found always has an error. */
	bool has_moved = s->state == SOURCE_DONE && (!s->error || s->restarted);
	struct event_draft d;

	if (has_moved && !s->error)
		publish_warnings(s);
	begin(s, has_moved ? EVENT_POST_MOVE : EVENT_MOVE_FAILED, &d);
	if (!has_moved)
		event_add(&d, "reason", s->reason);
	if (!has_moved)
		events_record(s->svc, &d);
	events_run_hooks(s->svc,
			 &(struct hook_request){ .event = &d, .job = s->job, .uid = s->p.uid });
}

static void after_move(struct source *s)
{
	struct job_identity *identity = s->transfers.state[TRANSFER_events];

	/* The record of a checkpoint has no target. */
	if ((identity && !s->p.dry) || (s->restarted && s->p.target))
		publish_outcome(s);
	free(identity);
}

static void before_resume(struct target *t)
{
	job_events_restored(t->guest);
}

const struct transfer events_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS,
	.source_stage[SOURCE_STAGE_CHECK] = before_move,
	.source_release = after_move,
	.target_stage[TARGET_STAGE_RESUME] = before_resume,
};
