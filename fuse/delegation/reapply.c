/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/reapply.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "common/log.h"
#include "common/process/handle.h"
#include "fuse/delegation/leased_jobs.h"
#include "fuse/delegation/reapply_core.h"

struct reapply {
	struct client_op op; /* first; under way while it has a request */
	struct fstree *t;
	void (*ended)(struct fstree *t);
	struct reapply_core *core;
	struct reapply_step step;
	uv_timer_t timer;
	bool is_abandoned, has_warned;
	bool holds_files; /* The server counts holds that no program has. */
};

/* ---- what the core tells ---- */

static bool is_open(void *ctx, uint64_t ino)
{
	const struct vnode *in = vnode_find(((struct reapply *)ctx)->t->vnodes, ino);

	return in && in->nr_opens;
}

/* Its program hears of it as of a loss, because the change is not where the program has put it. */
static void missed(void *ctx, enum reapply_stage outcome, uint64_t ino, const char *entry,
		   int status)
{
	struct fstree *t = ((struct reapply *)ctx)->t;

	vnode_lost(t->vnodes, ino);
	t->kept->nr_lost_ships++;
	mount_note_loss(t->m);
	if (outcome != REAPPLY_KEPT)
		log_warn("mount",
			 "a change of %s%sinode %" PRIu64 " below %s (find -inum names it) %s: %s",
			 entry ?: "", entry ? " in " : "", fstree_st_ino(t, ino), t->m->conf.dir,
			 outcome == REAPPLY_LOST ? "is lost" : "is left out",
			 status == -ENOTUNIQ ? "another node has changed or locked it since" :
					       strerror(-status));
}

void reapply_log_conflict(const struct fstree *t, const char *path)
{
	log_warn("mount",
		 "changes that conflict with another node's are kept in %s, in filesystem %u", path,
		 t->fs);
}

static void made(void *ctx, const char *path)
{
	reapply_log_conflict(((struct reapply *)ctx)->t, path);
}

/* ---- steps ---- */

static void end(struct reapply *r)
{
	struct fstree *t = r->t;
	const bool reopens = r->holds_files;

	if (!r->is_abandoned)
		log_info("mount",
			 "stored the changes of filesystem %u that an outage had cut off: %zu in "
			 "their place, %zu in "
			 "conflict files, %zu left out, %zu lost",
			 t->fs, reapply_core_count(r->core, REAPPLY_PLACED),
			 reapply_core_count(r->core, REAPPLY_KEPT),
			 reapply_core_count(r->core, REAPPLY_LEFT_OUT),
			 reapply_core_count(r->core, REAPPLY_LOST));
	r->ended(t);
	if (reopens)
		client_reopen(t->client);
	client_pause(t->client, false);
}

static void on_answer(struct client_op *op, int status, const void *rep);

static void go_on(uv_timer_t *timer)
{
	struct reapply *r = timer->data;

	if (r->is_abandoned || client_is_gone(r->t->client) ||
	    !reapply_core_next(r->core, &r->step)) {
		end(r);
		return;
	}
	r->op = (struct client_op){ .type = r->step.type,
				    .req = &r->step.req,
				    .done = on_answer,
				    .core = { .ident = r->step.ident,
					      .soft_ms = CLIENT_NEVER_MS,
					      .overtakes = true,
					      .is_reapply = true } };
	r->holds_files |= op_reapply(r->step.type, &r->step.req, NULL).is_nameless;
	client_submit(r->t->client, &r->op);
}

/* The next step comes from the timer, so that nothing of this runs within a step of the client. */
static void on_answer(struct client_op *op, int status, const void *rep)
{
	struct reapply *r = (struct reapply *)op;
	const bool waits = !r->is_abandoned && !client_is_gone(r->t->client) &&
			   reapply_core_answer(r->core, status, rep);

	op->req = NULL;
	if (waits && !r->has_warned)
		log_warn("mount",
			 "%s waits until filesystem %u accepts the changes that an outage has cut "
			 "off: %s",
			 r->t->m->conf.dir, r->t->fs, strerror(-status));
	r->has_warned |= waits;
	uv_timer_start(&r->timer, go_on, waits ? REAPPLY_RETRY_MS : 0, 0);
}

void reapply_abandon(struct reapply *r)
{
	r->is_abandoned = true;
	r->op.refusal = -ESTALE;
}

/* ---- cargos ---- */

static struct journal_entry *first_entry(struct cargo *c)
{
	struct journal_item item;

	return journal_next(c, &(size_t){ 0 }, &item) ? item.entry : NULL;
}

bool reapply_is_possible(struct cargo *c)
{
	const struct journal_entry *e = first_entry(c);

	return e && !(e->flags & JOURNAL_RULED_OUT);
}

void reapply_rule_out(struct cargo *c)
{
	struct journal_entry *e = first_entry(c);

	if (e)
		e->flags |= JOURNAL_RULED_OUT;
}

void reapply_note_lost_lock(struct cargo *c, uint32_t uid, uint64_t ino)
{
	struct journal_item item;

	for (size_t at = 0; journal_next(c, &at, &item);)
		if (item.entry->uid == uid || item.entry->subject == ino)
			item.entry->flags |= JOURNAL_LOCK_LOST;
}

void reapply_note_ended_jobs(struct cargo *c)
{
	struct journal_item item;
	uint32_t job = 0;
	bool has_ended = false;

	for (size_t at = 0; journal_next(c, &at, &item);) {
		if (item.entry->job != job)
			has_ended = (job = item.entry->job) && leased_job_has_ended(job);
		if (has_ended)
			item.entry->flags |= JOURNAL_LOCK_LOST;
	}
}

static bool has_made_nameless_file(const struct journal_item *item)
{
	union op_request q;

	return item->entry->made && reapply_is_over(item->entry) &&
	       journal_decode(item, &q).is_nameless;
}

size_t reapply_encode_holds(struct cargo *c, struct wire_writer *opens)
{
	struct journal_item item;
	size_t nr_left = 0;

	for (size_t at = 0; journal_next(c, &at, &item);) {
		nr_left += !reapply_is_over(item.entry);
		if (has_made_nameless_file(&item))
			wire_put_u64(opens, &(uint64_t){ item.entry->made });
	}
	return nr_left;
}

int reapply_add(struct reapply *r, struct cargo *c)
{
	struct journal_item item;

	for (size_t at = 0; journal_next(c, &at, &item);)
		r->holds_files |= has_made_nameless_file(&item);
	return reapply_core_add(r->core, c);
}

/* ---- life ---- */

const char *reapply_node_name(const struct fstree *t)
{
	const struct config_node *self = config_node_by_id(confwatch_config(t->m->watch),
							   t->m->conf.self->node_id);

	return self ? self->name : "node";
}

struct reapply *reapply_new(struct fstree *t, void (*ended)(struct fstree *t))
{
	static const struct reapply_host host = { is_open, missed, made };
	struct reapply *r = calloc(1, sizeof(*r));

	if (!r || !(r->core = reapply_core_new(&host, r, reapply_node_name(t), t->kept->tenure))) {
		free(r);
		return NULL;
	}
	r->t = t;
	r->ended = ended;
	uv_timer_init(t->loop, &r->timer);
	r->timer.data = r;
	uv_timer_start(&r->timer, go_on, 0, 0);
	client_pause(t->client, true);
	return r;
}

void reapply_free(struct reapply *r)
{
	if (!r)
		return;
	reapply_core_free(r->core);
	uv_close((uv_handle_t *)&r->timer, handle_free_owner);
}
