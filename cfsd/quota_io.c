/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Quota in the service: the clock that graces go by, who waits because something is just being given back, and answers that
 * a worker makes.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/volume.h"
#include "common/log.h"
#include "fs/inode.h"
#include "fs/store_keys.h"

/* ---- the filesystem's own clock ---- */

enum { CLOCK_LOOK_MS = 1000 };

int quota_io_start(struct volume *v, bool fresh)
{
	struct store_served served;
	int r;

	v->served_since_ms = volume_now_ms(v);
	if (!fresh)
		return 0;
	r = store_keys_load_served(store_meta(v->store), &served);
	if (!r)
		v->served_ms = served.ms;
	return r;
}

uint64_t quota_io_clock(const struct volume *v)
{
	return v->served_ms + (v->serving ? volume_now_ms(v) - v->served_since_ms : 0);
}

static void note_clock(struct volume *v, uint64_t after_ms)
{
	txn_clear(&v->txn);
	if (!quota_note_clock(v->store, quota_io_clock(v), after_ms, &v->txn) && !txn_is_empty(&v->txn))
		volume_commit_txn(v);
	txn_clear(&v->txn);
}

void quota_io_tick(struct volume *v)
{
	uint64_t now = volume_now_ms(v);

	if (now < v->clock_looked_ms + CLOCK_LOOK_MS)
		return;
	v->clock_looked_ms = now;
	note_clock(v, QUOTA_NOTE_MS);
}

/* ---- who waits ---- */

/* Who closed a file that then lost its name tells us at once; that takes a moment. */
enum { RELEASE_MS = 200, LOG_MS = 3600000 };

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

	if (inode_load(l->v->store, ino, &in) < 0 || !is_charged_to(&in, l->id))
		return 0;
	return l->lately || !sessions_settled(l->v->sessions) || session_only_lingers(l->v->sessions, ino);
}

/* Once an hour for each. */
static void log_refusal(struct volume *v, const struct quota_id *id)
{
	static const char *const types[QUOTA_TYPES] = { "user", "group", "tree" };
	uint64_t now = volume_now_ms(v), thing = (uint64_t)id->type << 32 | id->id;

	if (!recent_others(v->refused, thing, 0, now > LOG_MS ? now - LOG_MS : 0))
		log_info("quota", "%s: %s %u has reached a limit and is refused more", v->name, types[id->type], id->id);
	recent_note(v->refused, thing, 1, now);
}

bool quota_wait(struct request *r)
{
	uint64_t now = volume_now_ms(r->v), since = r->no_room_ms ? r->no_room_ms : now;
	struct look l = { r->v, &r->refused, now < since + RELEASE_MS && now < r->v->unnamed_ms + RELEASE_MS };

	if (op_orphans(r->v->store, about_to_go, &l) > 0 && free_retry(r))
		return true;
	log_refusal(r->v, &r->refused);
	/* Who has heard that his grace is over must not get some of it back from the next server. */
	note_clock(r->v, 1);
	return false;
}

/* ---- what takes long ---- */

/* The request may be refused and gone before the worker is through, so the job has its own copy of everything. */
struct quota_job {
	struct volume *v; /* offload() has a reference */
	struct request *r; /* NULL: answered */
	const struct msg_info *info;
	uint64_t clock;
	struct wire_writer encoded, scratch;
	union op_request req;
	union op_reply rep;
	struct quota_job *prev, *next;
};

static int run_job(struct store *s, void *ctx)
{
	struct quota_job *j = ctx;
	struct op_env env = { .store = s, .served_ms = j->clock, .scratch = &j->scratch };
	int r = j->info->decode_req(&(struct wire_reader){ j->encoded.buf, j->encoded.buf + j->encoded.len }, &j->req);

	return r < 0 ? r : op_execute(&env, (enum msg_type)j->info->number, &j->req, &j->rep, NULL);
}

static void job_done(void *ctx, int status)
{
	struct quota_job *j = ctx;
	struct request *r = j->r;

	if (r) {
		DL_DELETE(j->v->quota_jobs, j);
		r->scratch = j->scratch;
		memcpy(r->rep, &j->rep, r->info->rep_size);
		request_finish(r, status);
	} else {
		wire_writer_release(&j->scratch);
	}
	wire_writer_release(&j->encoded);
	free(j);
}

void quota_io_answer(struct request *r)
{
	struct quota_job *j = calloc(1, sizeof(*j));
	int s;

	if (!j) {
		request_finish(r, -ENOMEM);
		return;
	}
	j->v = r->v;
	j->r = r;
	j->info = r->info;
	j->clock = quota_io_clock(r->v);
	DL_APPEND(r->v->quota_jobs, j);
	s = r->info->encode_req(&j->encoded, r->msg);
	if (!s)
		s = offload(r->v, run_job, job_done, j);
	if (s < 0)
		job_done(j, s);
}

void quota_io_stop(struct volume *v)
{
	struct quota_job *j;

	while ((j = v->quota_jobs)) {
		struct request *r = j->r;

		DL_DELETE(v->quota_jobs, j);
		j->r = NULL;
		request_reply(r, -EREMCHG);
	}
	v->served_ms = quota_io_clock(v);
	v->served_since_ms = volume_now_ms(v);
}
