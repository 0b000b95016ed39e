/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/shard_fill.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/disk/witness.h"
#include "cfsd/objects/job.h"
#include "cfsd/repair/census.h"
#include "cfsd/replica/sync.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/reply.h"
#include "cluster/config/config_stripe.h"
#include "common/log.h"
#include "fs/inode/dentry.h"
#include "fs/objects/client.h"

enum {
	RETRY_MS = 3000,
	QUICK_RETRY_MS = 500,
	QUICK_PASSES = 5,
	FAILED_MS = 3600000, /* after a pass that nobody waits for */
	DAY_MS = 86400000,
	/*
	 * After a start and after a rebuild: a put that began before the slot got this volume has
	 * ended or failed by then.
	 */
	SOON_MS = 3 * TRANSFER_ANSWER_MS,
	UNDER_WAY_MAX =
		16, /* So many shards can seem absent because they are being put or deleted. */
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

/* True: the configuration says so. A volume that lacks shards need not be unchecked. */
static bool mark(struct volume *v, enum shard_stock stock)
{
	const struct config_fs *fs = job_settings(v);
	const bool is_marked = stock == SHARDS_UNCHECKED ? fs->lacks_shards :
							   config_shard_stock(fs) == stock;

	if (is_marked)
		state_of(v)->order_at_ms = 0;
	else
		order(v, CMD_shard_set_lacking,
		      &(struct cmd_shard_set_lacking){ fs->id, fs->epoch, (uint8_t)stock });
	return is_marked;
}

/* With unreadable metadata it cannot tell what it has. It serves the rest while the set needs it.
 */
static void start_anew(struct volume *v)
{
	const struct config *c = v->svc->config;
	const struct config_fs *fs = job_settings(v);

	if (mark(v, SHARDS_LACKING) && config_shard_is_spare(c, fs) &&
	    !config_shard_is_former(c, fs))
		order(v, CMD_shard_make,
		      &(struct cmd_shard_make){ fs->stripe, fs->slot, fs->id, fs->server });
}

static unsigned nr_whole_siblings(const struct volume *v)
{
	const struct config_fs *other = NULL;
	unsigned nr = 0;

	while ((other = config_next_sibling(v->svc->config, job_settings(v), other)))
		nr += config_shard_stock(other) != SHARDS_LACKING;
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

/* The name of a draft belongs to the same filesystem, whose sweep finds it after a crash. */
static void put_shard(struct volume *v, struct fill_job *job)
{
	struct object_service *s = &v->serving->objects;
	struct wire_object o;
	uint32_t fs;

	job->stored = job->name;
	if (job->replaces && object_name_parse(job->name.text, &fs, &o))
		job->stored = object_name(fs, &(struct wire_object){ s->writer, ++s->last_number });
	job->verb = OBJECT_PUT;
	job_call_start(v, &job->call,
		       &(struct object_request){ .verb = OBJECT_PUT,
						 .place = v->fs,
						 .name = job->stored,
						 .data = wire_blob_of(&job->shard) });
}

static int replace_by_draft(struct volume *v, const struct fill_job *job)
{
	const struct msg_rename_req req = { .parent = INODE_ROOT,
					    .entry = job->stored.text,
					    .new_parent = INODE_ROOT,
					    .new_entry = job->name.text };
	struct msg_rename_rep rep = { 0 };
	struct op_env env = commit_env(v);

	return commit_txn(v, op_execute(&env, MSG_rename, &req, &rep, &v->txn));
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

/* Reads may need the intact blocks of a damaged shard. So it stays until a draft is durable. */
static void advance_job(struct volume *v, struct fill_job *job)
{
	struct shard_fill *f = state_of(v);
	int r = job->call.status;

	if (!r && job->verb == OBJECT_REBUILD) {
		job->shard = job->call.result;
		wire_writer_init(&job->call.result);
		count_read(v, job->shard.len);
		put_shard(v, job);
		return;
	}
	if (!r && job->replaces)
		r = replace_by_draft(v, job);
	if (job->verb == OBJECT_REBUILD && (r == -ENOENT || r == -EIO))
		f->nr_lost += r == -EIO && !job->replaces;
	else if (r < 0 && r != -EEXIST)
		f->error = -r;
	f->nr_rebuilt += !r;
	f->nr_absent += !r && !job->replaces;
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
	f->has_lost_data = f->was_lacking && causes;
	f->nr_rebuilt = f->nr_absent = f->nr_lost = 0;
	f->error = 0;
	list_next(v, f);
}

/* Otherwise a power loss could bring the settled loss back, and it would count as a second fault.
 */
static void on_settled(struct volume *v, int status)
{
	if (!v->serving)
		return;
	state_of(v)->is_settling = false;
	state_of(v)->is_filled = !status;
}

/* A put or a deletion that is under way looks like a loss, so only a second pass believes it. */
static void end_pass(struct volume *v, struct shard_fill *f)
{
	const bool is_in_doubt = f->has_lost_data && f->nr_lost && !f->had_lost;

	f->is_running = false;
	f->had_lost = f->nr_lost;
	job_call_release(&f->list);
	if (f->nr_rebuilt)
		log_info("fs", "%s: rebuilt %" PRIu64 " shards from the other slots of its set",
			 v->name, f->nr_rebuilt);
	if (f->nr_rebuilt && !f->error && !store_meta(v->store)->unreadable)
		store_forget_read_errors(v->store);
	if (f->error && config_shard_stock(job_settings(v)) == SHARDS_LACKING &&
	    job_may_log(v, &v->serving->objects.logged_ms))
		log_warn("fs", "%s: cannot rebuild all its shards yet: %s. See 'cfs status'",
			 v->name, strerror(f->error));
	if (f->error || is_in_doubt) {
		/* After a start of all nodes, the other slots are served a moment later. */
		f->retry_at_ms = volume_now_ms(v) + (f->nr_passes < QUICK_PASSES && f->error ?
							     QUICK_RETRY_MS :
							     RETRY_MS);
		f->due_ms = volume_now_ms(v) + FAILED_MS;
		return;
	}
	if (f->has_lost_data && f->nr_lost)
		data_loss_note_beyond_code(v);
	data_loss_settle(v, f->loss);
	f->filled_loss = f->loss;
	f->is_settling = f->was_lacking && !sync_start_own(v, INODE_ROOT, on_settled);
	f->is_checked = true;
	witness_note_replicating(store_witness(v->store));
	f->due_ms = volume_now_ms(v) + (f->was_lacking ? SOON_MS : DAY_MS);
}

static void continue_pass(struct volume *v, struct shard_fill *f)
{
	for (struct fill_job *job = f->jobs; job < f->jobs + FILL_JOBS; job++)
		if (job->is_running && !job->call.call)
			advance_job(v, job);
	/* A power loss cuts puts and deletions short too, and must not count as a fault of the
	 * slot. */
	if (f->nr_absent > UNDER_WAY_MAX && mark(v, SHARDS_LACKING))
		f->was_lacking = true;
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
	if (f->is_settling)
		return;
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
		if (!mark(v, SHARDS_LACKING))
			return;
	}
	/* The volume has one replica, so only the other slots can show that it is an old image. */
	if (shard_fill_is_unchecked(v) && !mark(v, SHARDS_UNCHECKED))
		return;
	if (f->is_filled) {
		f->is_filled = !mark(v, SHARDS_WHOLE);
		return;
	}
	if (now >= f->retry_at_ms && (job_settings(v)->lacks_shards || now >= f->due_ms))
		begin_pass(v, f, loss, loss == f->filled_loss ? 0 : causes);
}

/* ---- for others ---- */

/*
 * Only a volume of the first epoch is made again in its place, because a later one's log would not
 * begin with an empty store.
 */
void shard_fill_replace_if_gone(struct volume *v)
{
	const struct config *c = v->svc->config;
	const struct config_fs *fs = job_settings(v);

	if (!fs || !fs->stripe || !volume_is_ours(v) || fs->nr_in_sync > 1 || !v->store ||
	    v->nr_workers || v->resync || store_is_formatted(v->store) ||
	    volume_now_ms(v) < v->salvage_due_ms || !config_shard_is_spare(c, fs) ||
	    config_shard_is_former(c, fs))
		return;
	v->salvage_due_ms = volume_now_ms(v) + RETRY_MS;
	job_order(v, CMD_shard_make,
		  &(struct cmd_shard_make){ fs->stripe, fs->slot, fs->id, fs->server });
}

bool shard_fill_is_busy(const struct volume *v)
{
	const struct config_fs *fs = job_settings(v);

	return state_of(v)->is_running || (fs && fs->lacks_shards);
}

bool shard_fill_may_lack(struct volume *v)
{
	const struct config_fs *fs = job_settings(v);
	unsigned causes;
	uint64_t loss;

	if (!fs || !fs->stripe || v->svc->config->level < CONFIG_TWINS_LEVEL)
		return false;
	if (!v->serving || fs->lacks_shards || shard_fill_is_unchecked(v))
		return true;
	causes = data_loss_of_shards(v, &loss);
	return !loss || (causes && loss != state_of(v)->filled_loss);
}

void shard_fill_serve_list(struct request *r)
{
	const struct msg_shard_list_req *req = r->msg;
	struct msg_shard_list_rep *rep = r->rep;
	VIEW_SCAN(s, store_view(r->v->store), meta_key_behind(KEY_DENTRY(INODE_ROOT, req->after)),
		  VIEW_SAME_NUMBER);

	/* The asker would take its list for complete. */
	if (shard_fill_may_lack(r->v) && !job_settings(r->v)->lacks_shards) {
		reply_when_committed(r, -EREMCHG);
		return;
	}
	for (size_t nr = 0, len; nr < OBJECT_NAMES_MAX && view_next(&s); nr++) {
		const char *text = meta_key_name(s.at.key, s.at.klen, &len);
		struct object_name name;

		snprintf(name.text, sizeof(name.text), "%.*s", (int)len, text);
		wire_put_bytes(&r->scratch, text, len);
		if (find_shard(r->v, name.text) != SHARD_GOOD)
			wire_put_bytes(&r->scratch, " 0", 2);
		s.err = wire_put_bytes(&r->scratch, "", 1);
	}
	rep->names = wire_blob_of(&r->scratch);
	reply_when_committed(r, s.err);
}

void shard_fill_release(struct object_service *s)
{
	for (size_t i = 0; i < FILL_JOBS; i++)
		release_job(&s->fill.jobs[i]);
	job_call_release(&s->fill.list);
}
