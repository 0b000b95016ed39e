/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/mover.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/job.h"
#include "cfsd/objects/packer.h"
#include "cfsd/objects/relocation.h"
#include "cfsd/objects/repack.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/room_io.h"
#include "common/nsec.h"
#include "fs/inode/inode.h"
#include "fs/objects/client.h"

enum {
	SHORT_QUIET_MS = 1000,
	AWAITED_MS = 200, /* So long after a writer has waited, no chunk has to be quiet. */
	FETCH_MS = 10000,
	PROGRESS_MS = 30000,
	RESCAN_MS = 60000,
	PLANS_MAX = 64, /* in one step */
};

static uint64_t quiet_ms(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;

	if (s->mover.awaited_ms && volume_now_ms(v) < s->mover.awaited_ms + AWAITED_MS)
		return 0;
	return s->mover.is_short ?
		       SHORT_QUIET_MS :
		       (uint64_t)(job_settings(v)->spread_after_s ?: CONFIG_SPREAD_AFTER_S) * 1000;
}

/* What files are owed was judged as if the disks would fill evenly. They need not. */
static uint32_t choose_place(const struct volume *v, uint32_t size)
{
	const struct space_wish wish = { job_settings(v), size, .may_use_reserve = true };
	const uint32_t place = relocation_first_place(v, size);

	if (place || !v->serving->objects.reservations.owed)
		return place;
	return object_client_choose(v->svc->objects, &wish);
}

/* ---- one chunk ---- */

static void release_job(struct mover_job *job)
{
	job_call_release(&job->put);
	fetch_release(&job->fetched);
	free(job->packing.parts);
	free(job->bytes);
	*job = (struct mover_job){ 0 };
}

static void end_job(struct volume *v, struct mover_job *job, int status)
{
	struct object_service *s = &v->serving->objects;

	if (s->is_spreading && (status < 0 || job->is_changed))
		chunk_queue_add(&s->mover.queue, job->ino, job->index,
				job->is_changed || job->state != JOB_PUTTING ? volume_now_ms(v) :
									       0);
	job_report(v, "move data to a data volume", status);
	release_job(job);
}

static void plan(struct volume *v, struct mover_job *job)
{
	const struct object_sizes *sizes = object_sizes();
	const uint64_t off = MAX(job->index * sizes->chunk, sizes->kept);
	const bool is_short = v->serving->objects.mover.is_short;
	struct inode in = { 0 };
	int r = inode_load_stored(store_view(v->store), job->ino, &in);
	const uint64_t end = MIN((job->index + 1) * sizes->chunk, in.size);

	/* The holes of a file that is not counted yet are found in its backing file. */
	job->is_changed = !r && !(in.flags & (INODE_COUNTED | INODE_HIDDEN));
	if (!r && !job->is_changed && off < end && in.layout != INODE_INLINE)
		r = packing_of_chunk(store_view(v->store), job->ino, off, end, is_short,
				     &job->packing);
	if (r <= 0) {
		end_job(v, job, r == -ESTALE ? 0 : r);
		return;
	}
	job->state = JOB_READING;
	if (!is_short)
		job_count(v, job->packing.size);
	job_warm(v, &job->packing, &job->is_warming);
}

static int read_parts(struct volume *v, struct mover_job *job)
{
	struct fs_view view = *store_view(v->store);
	int result = 0;

	if (!job->bytes)
		job->bytes = malloc(job->packing.size);
	if (!job->bytes)
		return -ENOMEM;
	fetch_attach(v, &job->fetched, &view);
	for (size_t i = 0; i < job->packing.nr_parts; i++) {
		const struct wire_object_part *p = &job->packing.parts[i];
		int r = map_read(&view, p->ino, (uint8_t *)job->bytes + p->object_off, p->len,
				 p->off);

		if (r < 0 && r != -EREMOTE)
			return r;
		result = r ?: result;
	}
	return result;
}

static void begin_put(struct volume *v, struct mover_job *job)
{
	struct object_service *s = &v->serving->objects;
	const uint32_t size = job->packing.size;
	int r = job->is_changed ? 0 : read_parts(v, job);
	uint32_t place;

	if (r == -EREMOTE && fetch_is_within(&job->fetched, FETCH_MS))
		return;
	if (r < 0 || job->is_changed) {
		end_job(v, job, r == -EREMOTE ? -ETIMEDOUT : r);
		return;
	}
	job->state = JOB_PUTTING;
	place = choose_place(v, size);
	if (!place) {
		end_job(v, job, -EREMCHG);
		return;
	}
	job->object = (struct wire_object){ s->writer, ++s->last_number,
					    0,	       place,
					    size,      object_hash(job->bytes, size) };
	job_put(v, &job->put, &job->object, job->bytes);
}

static int commit_move(struct volume *v, const struct mover_job *job)
{
	int r = job_stamp(v, job->ino);

	for (size_t i = 0; !r && i < job->packing.nr_parts; i++)
		r = txn_punch(&v->txn, job->ino, job->packing.parts[i].off,
			      job->packing.parts[i].len);
	if (!r)
		r = packing_write_parts(&job->packing, &job->object, &v->txn.parts);
	return job_commit_txn(v, r < 0 ? r : commit_translate(v));
}

static void finish_put(struct volume *v, struct mover_job *job)
{
	struct object_service *s = &v->serving->objects;
	int r = job->put.status;

	if (r < 0 || job->is_changed || !s->is_spreading) {
		job_discard(v, &job->object);
	} else if (job_may_replace_blocks(v)) {
		r = commit_move(v, job);
		s->mover.moved_ms = volume_now_ms(v);
		/* The chunk waits as if it could not be read. */
		if (r == -EIO) {
			job_discard(v, &job->object);
			job->state = JOB_READING;
		}
	} else {
		return;
	}
	end_job(v, job, r);
}

/* Takes the next chunk that is due into JOB, if a volume can take it. */
static bool take_chunk(struct volume *v, struct mover_job *job)
{
	struct chunk_mover *m = &v->serving->objects.mover;
	const uint64_t now = volume_now_ms(v);
	uint64_t total, left;

	/* Another replica may have better bytes than an undecided block. */
	if (now < m->retry_at_ms || (!m->is_short && !job_is_allowed(v)) ||
	    undecided_may_exist(v) || store_has_many_cuts(v->store) ||
	    !chunk_queue_take(&m->queue, quiet_ms(v), now, &job->ino, &job->index))
		return false;
	if (choose_place(v, object_sizes()->chunk))
		return true;
	chunk_queue_add(&m->queue, job->ino, job->index, 0);
	m->retry_at_ms = now + JOB_RETRY_MS / 4;
	object_client_capacity(v->svc->objects, job_settings(v), &total, &left);
	if (total)
		job_report(v, "move data to a data volume", job_no_volume_error(v));
	return false;
}

void mover_step(struct volume *v)
{
	struct mover_job *jobs = v->serving->objects.mover.jobs;
	unsigned nr_plans = 0;

	for (struct mover_job *job = jobs; job < jobs + MOVER_JOBS; job++) {
		if (job->state == JOB_READING && !job->is_warming)
			begin_put(v, job);
		if (job->state == JOB_PUTTING && !job->put.call)
			finish_put(v, job);
		while (job->state == JOB_FREE && nr_plans++ < PLANS_MAX && take_chunk(v, job))
			plan(v, job);
	}
}

/* ---- the search for chunks ---- */

/* Queues the next chunk of the file that its backing file has data in. False: there is none. */
static bool scan_file(struct volume *v, const struct inode *in)
{
	struct chunk_mover *m = &v->serving->objects.mover;
	const struct object_sizes *sizes = object_sizes();
	const struct fs_view *view = store_view(v->store);
	uint64_t off = MAX(m->scan_off, sizes->kept);
	bool is_quiet;

	if (!S_ISREG(in->mode) || in->layout == INODE_INLINE || off >= in->size ||
	    view->disk->seek(view->files, in->ino, off, false, &off) < 0 || off >= in->size)
		return false;
	is_quiet = in->mtime / 1000000 + quiet_ms(v) <= nsec_now() / 1000000;
	chunk_queue_add(&m->queue, in->ino, off / sizes->chunk, is_quiet ? 0 : volume_now_ms(v));
	m->scan_off = (off / sizes->chunk + 1) * sizes->chunk;
	return true;
}

static void scan_inodes(struct volume *v)
{
	enum { SEEK_COST = 16 };
	struct chunk_mover *m = &v->serving->objects.mover;
	VIEW_SCAN(s, store_view(v->store), KEY_INODE(m->scan_ino), VIEW_SAME_KIND);
	struct inode in;

	for (unsigned cost = 0; view_next(&s); cost++) {
		if (s.number != m->scan_ino)
			m->scan_off = 0;
		m->scan_ino = s.number;
		if (inode_decode(s.number, s.at.val, s.at.vlen, &in) < 0)
			continue;
		while (cost < JOB_KEYS && scan_file(v, &in))
			cost += SEEK_COST;
		if (cost >= JOB_KEYS)
			return;
		cost += in.size > object_sizes()->kept ? SEEK_COST : 0;
	}
	m->scan_ino = 0;
	m->scanned_ms = volume_now_ms(v);
	m->queue.has_dropped |= s.err < 0;
}

/* All disks fill together, so 70 % count only where the data volumes have much more room. */
static bool is_short_of_space(struct volume *v)
{
	uint64_t total, left, size;
	struct room_left own;

	if (room_io_space(v, &own) < 0)
		return false;
	size = room_size(&own);
	object_client_capacity(v->svc->objects, job_settings(v), &total, &left);
	return own.free < space_reserve(size) ||
	       (own.free < size / 10 * 3 &&
		(double)left * (double)size > 2 * (double)own.free * (double)total);
}

void mover_tick(struct volume *v)
{
	struct object_service *s = &v->serving->objects;
	struct chunk_mover *m = &s->mover;
	const bool was_spreading = s->is_spreading, was_short = m->is_short;

	s->is_spreading = job_settings(v)->spread == SPREAD_ON;
	if (s->is_spreading != was_spreading) {
		chunk_queue_release(&m->queue);
		m->scan_ino = s->is_spreading ? INODE_ROOT : 0;
		s->error = 0;
	}
	if (!s->is_spreading)
		return;
	m->is_short = is_short_of_space(v);
	/* Chunks with few blocks were passed over. */
	m->queue.has_dropped |= m->is_short && !was_short;
	if (m->queue.by_chunk.nr > CHUNK_QUEUE_MAX / 2)
		return;
	if (!m->scan_ino && m->queue.has_dropped &&
	    volume_now_ms(v) >= m->scanned_ms + (quiet_ms(v) ? RESCAN_MS : JOB_RETRY_MS)) {
		m->queue.has_dropped = false;
		m->scan_ino = INODE_ROOT;
	}
	if (m->scan_ino)
		scan_inodes(v);
}

/* ---- for others ---- */

bool mover_is_busy(const struct object_service *s)
{
	for (size_t i = 0; i < MOVER_JOBS; i++)
		if (s->mover.jobs[i].state != JOB_FREE)
			return true;
	return s->mover.scan_ino;
}

void mover_release(struct object_service *s)
{
	for (size_t i = 0; i < MOVER_JOBS; i++)
		release_job(&s->mover.jobs[i]);
	chunk_queue_release(&s->mover.queue);
}

/* A repack needs room itself, so writers must not take the last of it. */
static bool must_wait_for_repack(struct request *r, bool has_moved)
{
	struct volume *v = r->v;
	const bool is_freeing = has_moved && v->serving->objects.usage.account.volumes.garbage;
	struct room_left own;

	return (is_freeing || repack_may_free(v)) &&
	       r->needs.bytes.off + r->needs.room > object_sizes()->kept + ROOM_META &&
	       !room_io_space(v, &own) && own.free < space_reserve(room_size(&own)) / 2;
}

/* So does coding, on more disks than it frees. */
static bool must_wait_for_coding(struct request *r)
{
	struct room_left own;

	return r->needs.bytes.off + r->needs.room > object_sizes()->kept + ROOM_META &&
	       r->v->serving->objects.mover.is_short && !room_io_space(r->v, &own) &&
	       own.free < space_reserve(room_size(&own)) && relocation_is_freeing(r->v);
}

/* Small files wait too, but only for the last of the space, in which the packer has to work. */
static bool must_wait_for_packer(struct volume *v, int status)
{
	struct room_left own;
	uint64_t last;

	if (room_io_space(v, &own) < 0)
		return false;
	last = 2 * room_root_part(room_size(&own));
	return own.free < last && choose_place(v, object_sizes()->chunk) &&
	       packer_makes_room(v, own.free, status ? ROOM_META : last / 8);
}

bool mover_holds_back(struct request *r, int status)
{
	struct volume *v = r->v;
	struct object_service *s = &v->serving->objects;
	const uint64_t now = volume_now_ms(v);
	const bool has_moved = s->mover.moved_ms && now < s->mover.moved_ms + PROGRESS_MS;
	bool has_work;
	struct room_left own;

	if (!s->is_spreading || !job_settings(v))
		return false;
	has_work = s->mover.queue.first || mover_is_busy(s);
	if (must_wait_for_packer(v, status)) {
		has_work = true;
	} else if (status) {
		has_work |= s->mover.queue.has_dropped || s->usage.account.volumes.garbage ||
			    repack_may_free(v) || relocation_may_free(v) ||
			    (has_moved && now < s->mover.moved_ms + 2 * (uint64_t)JOB_RETRY_MS);
	} else if (must_wait_for_repack(r, has_moved) || must_wait_for_coding(r)) {
		has_work = true;
	} else {
		has_work |= has_moved && store_has_removed(v->store);
		if (!has_work || !s->mover.is_short ||
		    r->needs.bytes.off + r->needs.room <= object_sizes()->kept + ROOM_META ||
		    room_io_space(v, &own) < 0 || own.free >= space_reserve(room_size(&own)) ||
		    !choose_place(v, object_sizes()->chunk))
			return false;
	}
	if (!has_work || !(request_is_patient(r) || (status && has_moved && !s->error)))
		return false;
	s->mover.awaited_ms = now;
	s->is_due = true;
	return true;
}
