/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/packer.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/objects/job.h"
#include "cfsd/objects/relocation.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/volume/commit.h"
#include "cluster/config/config_storage.h"
#include "common/array.h"
#include "common/nsec.h"
#include "fs/ops/content.h"
#include "fs/snapshot/capture.h"

enum {
	NSEC_PER_MS = 1000000,
	FILES_MAX = 256, /* in one object, and so in one record */
	STEP_COST = 8 * JOB_KEYS,
	FILE_COST = 32, /* of looking at a file's holes and rows; a key costs 1 */
	SHORT_AFTER_S = 60,
	SEARCH_MS = 5000, /* So long writers wait for a pass that finds nothing. */
	LATE_S = 60, /* A change that a mount sends may carry a time that is so much older. */
	FULL_PASS_EVERY = 16, /* A restored file has an old ctime, and is found only by these. */
};

#define AUTO_BYTES ((uint64_t)64 << 30)

/* ---- when ---- */

static bool is_wanted(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;
	const struct config_fs *fs = job_settings(v);
	const struct data_account *a = &s->usage.account;

	if (!fs || !s->is_spreading || fs->storage[STORAGE_PACK] == PACK_OFF)
		return false;
	return fs->storage[STORAGE_PACK] == PACK_ON || s->mover.is_short || s->packer.is_asked ||
	       s->packer.pass.next.len || v->bytes > a->volumes.bytes + a->tiers.bytes + AUTO_BYTES;
}

static uint64_t quiet_ns(const struct volume *v)
{
	const uint64_t after_s = job_settings(v)->storage[STORAGE_PACK_AFTER] ?:
										CONFIG_PACK_AFTER_S;

	return job_quiet_ms(v->serving->objects.mover.is_short ? MIN(after_s, SHORT_AFTER_S) :
								 after_s) *
	       NSEC_PER_MS;
}

static bool is_due(const struct volume *v)
{
	const struct packer *p = &v->serving->objects.packer;
	const uint64_t quiet = quiet_ns(v), now = nsec_now();
	const uint64_t pause_ms = MAX(quiet / NSEC_PER_MS / 4, job_quiet_ms(1));
	const uint64_t oldest = store_position(v->store).lsn == p->began_lsn ?
					p->left_ns :
					MIN(p->left_ns, p->began_ns);

	return p->is_asked ||
	       (oldest < now && now - oldest >= quiet &&
		(!p->pass.ended_ms || volume_now_ms(v) >= p->pass.ended_ms + pause_ms));
}

static void begin_pass(struct volume *v, struct packer *p)
{
	const uint64_t seen_ns = p->began_ns - MIN(p->began_ns, (uint64_t)LATE_S * NSEC_PER_SEC);

	p->from_ns = p->nr_passes++ % FULL_PASS_EVERY ? MIN(p->left_ns, seen_ns) : 0;
	p->left_ns = UINT64_MAX;
	p->is_urgent = p->is_asked;
	p->is_asked = false;
	p->began_ns = nsec_now();
	p->began_lsn = store_position(v->store).lsn;
	key_pass_begin(v, &p->pass, META_INODE, 0);
}

/* A later pass has to look at the files of that ctime again. */
static void leave(struct volume *v, uint64_t ctime)
{
	struct packer *p = &v->serving->objects.packer;

	p->left_ns = MIN(p->left_ns, ctime);
}

static bool is_delegated(struct volume *v, const struct inode *in)
{
	return tenure_alive(&v->serving->tenures, in->owner);
}

/* ---- one object ---- */

static void release_job(struct pack_job *job)
{
	job_call_release(&job->put);
	free(job->files);
	free(job->packing.parts);
	free(job->bytes);
	*job = (struct pack_job){ 0 };
}

static void end_job(struct volume *v, struct pack_job *job, int status)
{
	for (size_t i = 0; i < job->nr_files; i++)
		if (!job->files[i].is_done)
			leave(v, job->files[i].ctime);
	if (status < 0)
		v->serving->objects.packer.retry_at_ms = volume_now_ms(v) + JOB_RETRY_MS;
	job_report(v, "pack small files", status);
	release_job(job);
}

/* False: the file has changed since the pass saw it, or may change in a mount. */
static bool load_unchanged(struct volume *v, const struct packed_file *f, struct inode *ret_in)
{
	return !inode_load_stored(store_view(v->store), f->ino, ret_in) &&
	       !(ret_in->flags & INODE_HIDDEN) && ret_in->change == f->change &&
	       ret_in->stamp.epoch == f->stamp.epoch && ret_in->stamp.lsn == f->stamp.lsn &&
	       !is_delegated(v, ret_in);
}

static bool read_file(struct volume *v, struct pack_job *job, const struct packed_file *f)
{
	struct op_env env = { .view = store_view(v->store) };
	struct inode in;

	if (!load_unchanged(v, f, &in))
		return false;
	for (size_t i = f->first_part; i < f->end_part; i++) {
		const struct wire_object_part *p = &job->packing.parts[i];

		if (content_read(&env, &in, job->bytes + p->object_off, p->len, p->off) < 0)
			return false;
	}
	return true;
}

static void begin_put(struct volume *v, struct pack_job *job)
{
	struct object_service *s = &v->serving->objects;
	const uint32_t size = job->packing.size;
	const uint32_t place = relocation_first_place(v, size);
	bool has_any = false;

	job->bytes = place ? calloc(1, size) : NULL;
	if (!job->bytes) {
		end_job(v, job, place ? -ENOMEM : job_no_volume_error(v));
		return;
	}
	for (struct packed_file *f = job->files; f < job->files + job->nr_files; f++) {
		f->is_read = read_file(v, job, f);
		has_any |= f->is_read;
	}
	if (!has_any) {
		end_job(v, job, 0);
		return;
	}
	job->state = JOB_PUTTING;
	job->object = (struct wire_object){ s->writer, ++s->last_number,
					    0,	       place,
					    size,      object_hash(job->bytes, size) };
	job_put(v, &job->put, &job->object, job->bytes);
}

/* The first block leaves the key F. A snapshot that has an older inode may still read that key. */
static int drop_head(struct volume *v, struct inode *in)
{
	const struct snapshots all = { store_view(v->store), v->serving->snapshots.table };
	const int r = capture_head(&all, in->ino, &v->txn.meta);

	in->layout = INODE_FILE;
	in->head_sum = (struct inode_sum){ 0 };
	return r < 0 ? r : batch_del_key(&v->txn.meta, KEY_CONTENT(in->ino));
}

/* The extents are not translated: they only free bytes that the new rows hide. */
static int commit_file(struct volume *v, struct map_edit *e, const struct pack_job *job,
		       const struct packed_file *f, struct inode *in)
{
	const struct wire_object_part *parts = job->packing.parts;
	const bool had_head = in->layout == INODE_HEAD;
	int r = had_head ? drop_head(v, in) : 0;

	for (size_t i = f->first_part; !r && i < f->end_part; i++) {
		struct wire_object_part part = parts[i];

		part.object = job->object;
		r = map_set_part(e, &part, nsec_now() / NSEC_PER_SEC);
	}
	in->flags |= INODE_PACKED;
	in->stamp = commit_env(v).pos;
	inode_save(&v->txn, in);
	if (r < 0)
		return r;
	if (!in->reserved_end && v->serving->objects.write_back.ino != in->ino &&
	    packing_leaves_nothing(&e->keys.view, in))
		return txn_truncate(&v->txn, in->ino, 0);
	if (had_head)
		r = txn_punch(&v->txn, in->ino, 0, CONTENT_HEAD);
	for (size_t i = f->first_part; !r && i < f->end_part; i++)
		r = txn_punch(&v->txn, in->ino, parts[i].off, parts[i].len);
	return r;
}

static int commit_job(struct volume *v, struct pack_job *job)
{
	MAP_EDIT(e, store_view(v->store));
	bool has_any = false;
	struct inode in;
	int r = 0;

	v->serving->objects.has_maps = true;
	for (struct packed_file *f = job->files; !r && f < job->files + job->nr_files; f++) {
		f->is_done = f->is_read && load_unchanged(v, f, &in);
		if (f->is_done)
			r = commit_file(v, &e, job, f, &in);
		has_any |= f->is_done;
	}
	if (!r && !has_any)
		r = catalog_add_garbage(&e.keys, &job->object);
	r = job_commit(v, &e, r);
	for (size_t i = 0; r < 0 && i < job->nr_files; i++)
		job->files[i].is_done = false;
	return r;
}

static void finish_put(struct volume *v, struct pack_job *job)
{
	struct object_service *s = &v->serving->objects;
	int r = job->put.status;

	if (r < 0 || !s->is_spreading) {
		job_discard(v, &job->object);
	} else if (job_may_replace_blocks(v)) {
		r = commit_job(v, job);
		s->mover.moved_ms = volume_now_ms(v);
		if (r == -EIO)
			job_discard(v, &job->object);
	} else {
		return;
	}
	end_job(v, job, r);
}

/* ---- which files ---- */

static bool is_candidate(const struct inode *in)
{
	return S_ISREG(in->mode) && in->nlink && in->layout != INODE_INLINE &&
	       in->size > CONTENT_HEAD && !(in->flags & INODE_HIDDEN);
}

/* False: the job has no room for the file. */
static bool add_file(struct volume *v, struct pack_job *job, const struct inode *in)
{
	const struct packing before = job->packing;
	struct packed_file f = { in->ino, in->change, in->ctime, in->stamp, before.nr_parts };
	int r = packing_of_file(store_view(v->store), in, &job->packing);
	const bool fits = !job->nr_files || job->packing.size <= object_sizes()->chunk;

	f.end_part = job->packing.nr_parts;
	if (!r && fits && f.end_part > f.first_part)
		r = ARRAY_ADD(job->files, job->nr_files, f);
	if (r < 0 || !fits) {
		job->packing.nr_parts = before.nr_parts;
		job->packing.size = before.size;
	}
	if (r < 0)
		leave(v, in->ctime);
	return fits;
}

/* Continues the pass. True: the job has all the files that it gets. */
static bool fill_job(struct volume *v, struct packer *p, struct pack_job *job)
{
	VIEW_SCAN(s, store_view(v->store), &p->pass.next, VIEW_SAME_KIND);
	const uint64_t now = nsec_now();
	const uint64_t quiet_since = p->is_urgent ? UINT64_MAX : now - MIN(now, quiet_ns(v));
	struct inode in;

	for (unsigned cost = 0; cost < STEP_COST; cost++) {
		const struct key_pass before = p->pass;

		if (job->nr_files == FILES_MAX || !key_pass_next(v, &p->pass, &s))
			return true;
		if (inode_decode(s.number, s.at.val, s.at.vlen, &in) < 0 || !is_candidate(&in) ||
		    in.ctime < p->from_ns)
			continue;
		/* The holes of a file that is not counted yet are not known. */
		if (in.ctime > quiet_since || !(in.flags & INODE_COUNTED) || is_delegated(v, &in)) {
			leave(v, in.ctime);
			continue;
		}
		cost += FILE_COST;
		if (!add_file(v, job, &in)) {
			p->pass = before;
			return true;
		}
	}
	return false;
}

static void plan(struct volume *v, struct packer *p, struct pack_job *job)
{
	if (!fill_job(v, p, &p->next) || !p->next.nr_files)
		return;
	*job = p->next;
	p->next = (struct pack_job){ 0 };
	job->state = JOB_READING;
	if (!v->serving->objects.mover.is_short)
		job_count(v, job->packing.size);
	job_warm(v, &job->packing, &job->is_warming);
}

static bool has_jobs(const struct packer *p)
{
	for (size_t i = 0; i < PACK_JOBS; i++)
		if (p->jobs[i].state != JOB_FREE)
			return true;
	return false;
}

/* Another replica may have better bytes than an undecided block. */
static bool may_plan(struct volume *v)
{
	const struct object_service *s = &v->serving->objects;

	return s->packer.pass.next.len && volume_now_ms(v) >= s->packer.retry_at_ms &&
	       (s->mover.is_short || job_is_allowed(v)) && !undecided_may_exist(v) &&
	       !store_has_many_cuts(v->store);
}

void packer_step(struct volume *v)
{
	struct packer *p = &v->serving->objects.packer;

	for (struct pack_job *job = p->jobs; job < p->jobs + PACK_JOBS; job++) {
		if (job->state == JOB_READING && !job->is_warming)
			begin_put(v, job);
		if (job->state == JOB_PUTTING && !job->put.call)
			finish_put(v, job);
	}
	if (!is_wanted(v)) {
		/* Files may come back from their objects meanwhile, and keep their ctime. */
		if (p->nr_passes && !has_jobs(p))
			packer_release(&v->serving->objects);
		return;
	}
	if (!p->pass.next.len && !has_jobs(p) && is_due(v))
		begin_pass(v, p);
	for (struct pack_job *job = p->jobs; job < p->jobs + PACK_JOBS; job++) {
		if (job->state != JOB_FREE || !may_plan(v))
			continue;
		plan(v, p, job);
		if (job->state == JOB_FREE)
			break;
	}
}

bool packer_is_busy(const struct volume *v)
{
	const struct packer *p = &v->serving->objects.packer;

	return has_jobs(p) || (is_wanted(v) && (p->pass.next.len || is_due(v)));
}

bool packer_makes_room(struct volume *v, uint64_t free_bytes, uint64_t step)
{
	struct packer *p = &v->serving->objects.packer;

	if (job_settings(v)->storage[STORAGE_PACK] == PACK_OFF)
		return false;
	if (!p->asked_ms || free_bytes + step <= p->asked_free) {
		p->is_asked = true;
		p->asked_ms = volume_now_ms(v);
		p->asked_free = 0;
	}
	p->asked_free = MAX(p->asked_free, free_bytes);
	return has_jobs(p) ||
	       ((p->is_asked || p->pass.next.len) && volume_now_ms(v) < p->asked_ms + SEARCH_MS);
}

/* The sweep finds the object of a put that is given up. */
void packer_release(struct object_service *s)
{
	for (size_t i = 0; i < PACK_JOBS; i++)
		release_job(&s->packer.jobs[i]);
	release_job(&s->packer.next);
	s->packer = (struct packer){ 0 };
}
