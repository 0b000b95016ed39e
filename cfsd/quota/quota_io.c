/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Quota in the service: the clock that graces go by, who waits because something is just being given back, and answers that
 * a worker makes.
 */
#include "cfsd/quota/quota_io.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/errand.h"
#include "cfsd/volume/reply.h"
#include "common/log.h"
#include "fs/inode/inode.h"

/* ---- the filesystem's own clock ---- */

enum { CLOCK_LOOK_MS = 1000 };

static void note_clock(struct volume *v, uint64_t after_ms)
{
	commit_txn(v, quota_note_clock(store_view(v->store), volume_clock_ms(v), after_ms, &v->txn));
}

static void tick_clock(struct volume *v)
{
	uint64_t now = volume_now_ms(v);

	if (now < v->serving->clock_looked_ms + CLOCK_LOOK_MS)
		return;
	v->serving->clock_looked_ms = now;
	note_clock(v, QUOTA_NOTE_MS);
}

/* ---- who waits ---- */

/* Who closed a file that then lost its name tells us at once; that takes a moment. */
enum { RELEASE_MS = 200, LOG_MS = 3600000 };
/* Each retry runs the whole operation, so a long wait does not retry at every tick. */
enum { USAGE_RETRY_MS = 200 };

struct look {
	struct volume *v;
	const struct quota_id *id;
	bool lately; /* something lost its last name */
};

static bool is_charged_to(const struct inode *in, const struct quota_id *id)
{
	return id->id == (id->type == QUOTA_USER ? in->uid : id->type == QUOTA_GROUP ? in->gid : in->project);
}

/* 1: it has no name, counts for the id, and goes in a moment, as far as is known. */
static int about_to_go(void *ctx, uint64_t ino)
{
	struct look *l = ctx;
	struct inode in;

	if (inode_load(store_view(l->v->store), ino, &in) < 0 || !is_charged_to(&in, l->id))
		return 0;
	return l->lately || session_only_lingers(l->v->serving->sessions, ino) ||
	       orphans_outlook(l->v->serving->orphans, ino) == ORPHAN_LEAVING;
}

struct absent_look {
	struct request *r;
	const struct quota_id *id;
};

/* 1: the orphan counts against the limit, and only an absent mount keeps it. */
static int kept_for_absent(void *ctx, uint64_t ino)
{
	const struct absent_look *l = ctx;
	struct volume *v = l->r->v;
	struct inode in;

	if (!session_only_absent_hold(v->serving->sessions, ino) && orphans_outlook(v->serving->orphans, ino) != ORPHAN_AWAITS_MOUNT)
		return 0;
	if (inode_load(store_view(v->store), ino, &in) < 0 || (l->id && !is_charged_to(&in, l->id)))
		return 0;
	l->r->orphan = ino;
	return 1;
}

bool quota_io_awaits_absent(struct request *r, const struct quota_id *id)
{
	struct absent_look l = { r, id };

	if (!sessions_any_absent(r->v->serving->sessions) && !orphans_await_mount(r->v->serving->orphans))
		return false;
	/* Orphans pile up while a mount is absent, so a retry does not scan them all again. */
	if (!(r->orphan && kept_for_absent(&l, r->orphan)) &&
	    op_orphans(store_view(r->v->store), kept_for_absent, &l) <= 0)
		return false;
	/* The short wait for the data to be freed begins when this one ends. */
	r->no_room_ms = 0;
	return true;
}

bool quota_io_awaits_removed(struct request *r)
{
	if (!r->first_look_ms)
		r->first_look_ms = volume_patience_ms(r->v);
	return orphans_are_leaving(r->v->serving->orphans, r->first_look_ms) && request_is_patient(r);
}

static bool node_is_down(void *ctx, const void *conn)
{
	const struct volume *v = ctx;
	const struct config_node *n = config_node_by_id(v->svc->config, rpc_conn_peer(conn)->node_id);

	return n && n->state != NODE_UP;
}

void quota_io_tick(struct volume *v)
{
	struct serving *s = v->serving;

	tick_clock(v);
	if (volume_now_ms(v) < s->usage_at_ms)
		return;
	s->usage_at_ms = volume_now_ms(v) + USAGE_RETRY_MS;
	if (s->doubted_version != v->svc->config->version)
		sessions_doubt(s->sessions, node_is_down, v, volume_patience_ms(v));
	s->doubted_version = v->svc->config->version;
	request_retry_all(v, WAIT_USAGE);
}

void quota_io_refused(struct volume *v, const struct quota_id *id)
{
	static const char *const types[QUOTA_TYPES] = { "user", "group", "tree" };
	uint64_t now = volume_now_ms(v), thing = (uint64_t)id->type << 32 | id->id;

	/* It is logged once an hour for each. */
	if (!recent_others(v->serving->refused, thing, 0, now > LOG_MS ? now - LOG_MS : 0))
		log_info("quota", "%s: %s %u has reached a quota limit: further allocations are refused",
			 v->name, types[id->type], id->id);
	recent_note(v->serving->refused, thing, 1, now);
	/* Who has heard that his grace is over must not get some of it back from the next server. */
	note_clock(v, 1);
}

bool quota_io_is_coming(struct volume *v, const struct quota_id *id, uint64_t since_ms)
{
	uint64_t now = volume_now_ms(v);
	struct look l = { v, id, now < since_ms + RELEASE_MS && now < v->serving->unnamed_ms + RELEASE_MS };

	return op_orphans(store_view(v->store), about_to_go, &l) > 0;
}

/* ---- what takes long ---- */

/* The `own` of a request in WAIT_WORKER. That may be refused before the worker is through, and its message goes then. */
struct quota_job {
	uint64_t clock_ms;
	uint8_t tree_percent;
	struct wire_writer message;
};

static int run_job(struct store *s, void *ctx)
{
	struct request *r = ctx;
	const struct quota_job *j = r->own;
	struct op_env env = { .view = store_view(s), .served_ms = j->clock_ms, .scratch = &r->scratch,
			      .tree_percent = j->tree_percent };
	struct wire_reader rd = { j->message.buf, j->message.buf + j->message.len };
	union op_request req;
	int status = msg_info((uint16_t)r->kind->type)->decode_req(&rd, &req);

	return status < 0 ? status : op_execute(&env, r->kind->type, &req, r->rep, NULL);
}

static void job_done(void *ctx, int status)
{
	struct request *r = ctx;

	wire_writer_release(&((struct quota_job *)r->own)->message);
	if (r->rq)
		reply_when_committed(r, status);
	request_unref(r);
}

int quota_io_answer(struct request *r)
{
	const struct walker *walker = &r->v->serving->walker;
	struct quota_job *j = r->own = calloc(1, sizeof(*j));
	int s;

	if (!j)
		return -ENOMEM;
	j->clock_ms = volume_clock_ms(r->v);
	j->tree_percent = walk_tree_percent(&walker->walk, &walker->counting);
	j->message.level = LEVEL_NEWEST;
	s = msg_info((uint16_t)r->kind->type)->encode_req(&j->message, r->msg);
	if (!s)
		s = errand_work(r->v, run_job, job_done, r);
	if (s < 0) {
		wire_writer_release(&j->message);
		return s;
	}
	r->refs++;
	request_wait(r, WAIT_WORKER);
	return 0;
}
