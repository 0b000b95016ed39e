/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/shard_fill.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/objects/job.h"
#include "cfsd/repair/census.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/data_loss.h"
#include "cluster/config/config_stripe.h"
#include "common/log.h"
#include "fs/inode/dentry.h"
#include "fs/objects/client.h"

enum {
	RETRY_MS = 3000,
	FAILED_MS = 3600000, /* after a pass that nobody waits for */
	DAY_MS = 86400000,
	/*
	 * After a start, which may be from an old disk image, and after a rebuild: a put that began
	 * before the slot got this volume has ended or failed by then.
	 */
	SOON_MS = 3 * TRANSFER_ANSWER_MS,
};

static struct shard_fill *state_of(const struct volume *v)
{
	return &v->serving->objects.fill;
}

/* ---- the configuration ---- */

/* The caller repeats it until the configuration shows its effect. */
static void order(struct volume *v, enum config_cmd type, const void *cmd)
{
	struct shard_fill *f = state_of(v);

	if (volume_now_ms(v) < f->order_at_ms)
		return;
	f->order_at_ms = volume_now_ms(v) + JOB_RETRY_MS;
	job_order(v, type, cmd);
}

/* True: the configuration says so. */
static bool mark_lacking(struct volume *v, bool lacks)
{
	const struct config_fs *fs = job_settings(v);

	if (fs->lacks_shards == lacks)
		state_of(v)->order_at_ms = 0;
	else
		order(v, CMD_shard_set_lacking,
		      &(struct cmd_shard_set_lacking){ fs->id, fs->epoch, lacks });
	return fs->lacks_shards == lacks;
}

/* With unreadable metadata it cannot tell what it has. It serves the rest while the set needs it.
 */
static void start_anew(struct volume *v)
{
	const struct config_fs *fs = job_settings(v);

	if (mark_lacking(v, true) && config_shard_is_spare(v->svc->config, fs))
		order(v, CMD_shard_make,
		      &(struct cmd_shard_make){ fs->stripe, fs->slot, fs->id, fs->server });
}

static unsigned nr_whole_siblings(const struct volume *v)
{
	const struct config_fs *other = NULL;
	unsigned nr = 0;

	while ((other = config_next_sibling(v->svc->config, job_settings(v), other)))
		nr += !other->lacks_shards;
	return nr;
}

/* ---- one shard ---- */

enum shard_state { SHARD_GOOD, SHARD_ABSENT, SHARD_DAMAGED };

static enum shard_state find_shard(struct volume *v, const char *name)
{
	const struct fs_view *view = store_view(v->store);
	struct dentry d;
	struct inode in;
	const int r = dentry_load(view, INODE_ROOT, name, &d);

	if (r == -ENOENT)
		return SHARD_ABSENT;
	if (r < 0 || inode_load(view, d.ino, &in) < 0 || census_lacks_content(view, &in) > 0 ||
	    lengths_has_missing(store_lengths(v->store), in.ino))
		return SHARD_DAMAGED;
	for (struct chunk_id id = { in.ino }; id.chunk * CHUNK_SIZE < in.size; id.chunk++)
		if (damage_find(store_damage(v->store), id))
			return SHARD_DAMAGED;
	return SHARD_GOOD;
}

static void release_job(struct fill_job *job)
{
	job_call_release(&job->call);
	wire_writer_release(&job->shard);
	*job = (struct fill_job){ 0 };
}

static void call_own_volume(struct volume *v, struct fill_job *job, enum object_verb verb)
{
	const struct wire_blob name = { job->name.text, sizeof(job->name.text) };
	const struct object_request rq = { .verb = verb,
					   .place = v->fs,
					   .name = job->name,
					   .data = verb == OBJECT_PUT ? wire_blob_of(&job->shard) :
									name };

	job->verb = verb;
	job_call_start(v, &job->call, &rq);
}

static void begin_job(struct volume *v, struct fill_job *job, const char *name, bool replaces)
{
	const struct config_fs *fs = job_settings(v);
	struct object_request rq = { .verb = OBJECT_REBUILD,
				     .place = fs->stripe,
				     .slot = fs->slot };

	*job = (struct fill_job){ .is_running = true, .replaces = replaces, .verb = rq.verb };
	snprintf(job->name.text, sizeof(job->name.text), "%s", name);
	rq.name = job->name;
	job_call_start(v, &job->call, &rq);
}

/* The rate limits what a rebuild reads, unless one more fault would lose data. */
static void count_read(struct volume *v, size_t shard_len)
{
	struct stripe s;

	if (config_stripe_load(v->svc->config, job_settings(v)->stripe, &s) &&
	    config_stripe_faults(v->svc->config, &s) > 0)
		job_count(v, s.k * shard_len);
}

/* A damaged shard goes only when its replacement is at hand. If none is, its damage stays known. */
static void advance_job(struct volume *v, struct fill_job *job)
{
	struct shard_fill *f = state_of(v);
	const int r = job->call.status;

	if (!r && job->verb == OBJECT_REBUILD) {
		job->shard = job->call.result;
		wire_writer_init(&job->call.result);
		count_read(v, job->shard.len);
		call_own_volume(v, job, job->replaces ? OBJECT_DELETE : OBJECT_PUT);
		return;
	}
	if (!r && job->verb == OBJECT_DELETE) {
		call_own_volume(v, job, OBJECT_PUT);
		return;
	}
	if (job->verb == OBJECT_REBUILD && (r == -ENOENT || r == -EIO))
		f->nr_lost += r == -EIO && !job->replaces;
	else if (r < 0 && r != -EEXIST)
		f->error = -r;
	f->nr_rebuilt += !r;
	release_job(job);
}

/* ---- a pass ---- */

static void list_next(struct volume *v, struct shard_fill *f)
{
	f->is_listing = true;
	job_call_start(v, &f->list,
		       &(struct object_request){ .verb = OBJECT_LIST,
						 .place = job_settings(v)->stripe,
						 .name = f->after });
}

static void take_page(struct shard_fill *f)
{
	f->is_listing = false;
	f->rest = wire_blob_of(&f->list.result);
	f->has_listed_all = f->list.status || !f->rest.len;
	if (f->list.status)
		f->error = -f->list.status;
}

static struct fill_job *free_job(struct shard_fill *f)
{
	for (size_t i = 0; i < FILL_JOBS; i++)
		if (!f->jobs[i].is_running)
			return &f->jobs[i];
	return NULL;
}

static bool has_jobs(const struct shard_fill *f)
{
	for (size_t i = 0; i < FILL_JOBS; i++)
		if (f->jobs[i].is_running)
			return true;
	return false;
}

static void take_names(struct volume *v, struct shard_fill *f)
{
	const char *name;

	while (free_job(f) && job_is_allowed(v) && (name = object_names_next(&f->rest))) {
		const enum shard_state state = object_name_is_valid(name) ? find_shard(v, name) :
									    SHARD_GOOD;

		snprintf(f->after.text, sizeof(f->after.text), "%s", name);
		if (state != SHARD_GOOD)
			begin_job(v, free_job(f), name, state == SHARD_DAMAGED);
	}
	if (!f->rest.len && !f->has_listed_all)
		list_next(v, f);
}

static void begin_pass(struct volume *v, struct shard_fill *f, uint64_t loss, unsigned causes)
{
	/* With so few whole slots, an object may be gone without a trace. */
	if (causes & ~(unsigned)LOSS_BLOCKS &&
	    nr_whole_siblings(v) < CODE_K(job_settings(v)->storage[STORAGE_CODE]))
		data_loss_note_beyond_code(v);
	f->is_running = true;
	f->nr_passes++;
	f->loss = loss;
	f->was_lacking = job_settings(v)->lacks_shards;
	f->after = (struct object_name){ 0 };
	f->nr_rebuilt = f->nr_lost = 0;
	f->error = 0;
	list_next(v, f);
}

/* A put or a deletion that is under way looks like a loss, so only a second pass believes it. */
static void end_pass(struct volume *v, struct shard_fill *f)
{
	const bool is_in_doubt = f->was_lacking && f->nr_lost && !f->had_lost;

	f->is_running = false;
	f->had_lost = f->nr_lost;
	job_call_release(&f->list);
	if (f->nr_rebuilt)
		log_info("fs", "%s: rebuilt %" PRIu64 " shards from the other slots of its set",
			 v->name, f->nr_rebuilt);
	if (f->nr_rebuilt && !f->error && !store_meta(v->store)->unreadable)
		store_forget_read_errors(v->store);
	if (f->error && f->was_lacking && job_may_log(v, &v->serving->objects.logged_ms))
		log_warn("fs", "%s: cannot rebuild all its shards yet: %s. See 'cfs status'",
			 v->name, strerror(f->error));
	if (f->error || is_in_doubt) {
		f->retry_at_ms = volume_now_ms(v) + RETRY_MS;
		f->due_ms = volume_now_ms(v) + FAILED_MS;
		return;
	}
	if (f->was_lacking && f->nr_lost)
		data_loss_note_beyond_code(v);
	data_loss_settle(v, f->loss);
	f->filled_loss = f->loss;
	f->is_filled = f->was_lacking;
	f->due_ms = volume_now_ms(v) + (f->was_lacking ? SOON_MS : DAY_MS);
}

static void continue_pass(struct volume *v, struct shard_fill *f)
{
	for (struct fill_job *job = f->jobs; job < f->jobs + FILL_JOBS; job++)
		if (job->is_running && !job->call.call)
			advance_job(v, job);
	if (f->is_listing && !f->list.call)
		take_page(f);
	if (!f->is_listing)
		take_names(v, f);
	if (!f->is_listing && f->has_listed_all && !has_jobs(f))
		end_pass(v, f);
}

void shard_fill_step(struct volume *v)
{
	struct shard_fill *f = state_of(v);
	const uint64_t now = volume_now_ms(v);
	unsigned causes;
	uint64_t loss;

	if (f->is_running) {
		continue_pass(v, f);
		return;
	}
	f->due_ms = f->due_ms ?: now + SOON_MS;
	causes = data_loss_of_shards(v, &loss);
	if (store_meta(v->store)->unreadable) {
		start_anew(v);
		f->error = EIO;
		f->nr_passes += now >= f->due_ms;
		return;
	}
	/* The volume has just been made, perhaps in the place of one that its disk has lost. */
	if (!loss) {
		data_loss_note(v, LOSS_BLOCKS);
		data_loss_tick(v);
		return;
	}
	if (causes && loss != f->filled_loss) {
		f->is_filled = false;
		if (!mark_lacking(v, true))
			return;
	}
	if (f->is_filled) {
		f->is_filled = !mark_lacking(v, false);
		return;
	}
	if (now >= f->retry_at_ms && (job_settings(v)->lacks_shards || now >= f->due_ms))
		begin_pass(v, f, loss, loss == f->filled_loss ? 0 : causes);
}

/* ---- for others ---- */

bool shard_fill_is_busy(const struct volume *v)
{
	const struct config_fs *fs = job_settings(v);

	return state_of(v)->is_running || (fs && fs->lacks_shards);
}

void shard_fill_release(struct object_service *s)
{
	for (size_t i = 0; i < FILL_JOBS; i++)
		release_job(&s->fill.jobs[i]);
	job_call_release(&s->fill.list);
}
