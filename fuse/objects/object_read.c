/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/objects/object_read.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/client/confwatch.h"
#include "common/array.h"
#include "fs/objects/cache.h"
#include "fs/objects/patches.h"
#include "fuse/state/fstree.h"

enum {
	STREAMS = 32,
	AHEAD_MAX = 16 << 20,
	SEQUENTIAL_BYTES = 256 << 10,
	/* After so many waits the primary fetches the bytes, and decides about errors. */
	ROUNDS_MAX = 3,
};

/* One reader's way through a file. */
struct stream {
	uint32_t fs;
	uint64_t ino, used;
	uint64_t first, next; /* It has read these bytes in order. */
	uint64_t size, change, ctime; /* of the file, when it had these parts */
	uint64_t opening; /* of the session then; a power loss can change bytes but not `change` */
	uint64_t asked_at; /* the offset of the read that has brought them */
	struct wire_object_part *parts;
	size_t nr_parts;
	struct wire_writer patches;
};

struct waiting_read {
	struct request *rq;
	void (*again)(void *rq);
	struct wire_object_part *parts;
	size_t nr_parts;
	struct waiting_read *prev, *next;
};

struct object_reads {
	struct object_cache *cache;
	struct stream streams[STREAMS];
	uint64_t clock;
	struct waiting_read *waiting;
};

/* ---- streams ---- */

static bool is_of(const struct stream *s, const struct request *rq)
{
	return s->ino == rq->ino && s->fs == rq->t->fs;
}

/* NULL: another reader has taken its place. */
static struct stream *stream_of(const struct request *rq)
{
	struct stream *s = &rq->t->m->object_reads->streams[rq->stream];

	return is_of(s, rq) ? s : NULL;
}

static uint64_t bytes_ahead(const struct stream *s, const struct request *rq)
{
	const uint64_t done = rq->msg.read.off - MIN(rq->msg.read.off, s->first);

	return done < SEQUENTIAL_BYTES ? 0 : MIN(8 * done, AHEAD_MAX);
}

void object_read_note(struct request *rq)
{
	struct object_reads *reads = rq->t->m->object_reads;
	const struct msg_read_req *want = &rq->msg.read;
	struct stream *s, *oldest = reads->streams;

	/* The kernel's reads may overtake each other a little. */
	for (s = reads->streams; s < reads->streams + STREAMS; s++) {
		if (is_of(s, rq) && want->off <= s->next + want->len &&
		    s->next <= want->off + 4 * (uint64_t)want->len)
			break;
		if (s->used < oldest->used)
			oldest = s;
	}
	if (s == reads->streams + STREAMS) {
		s = oldest;
		*s = (struct stream){ .fs = rq->t->fs,
				      .ino = rq->ino,
				      .first = want->off,
				      .parts = s->parts,
				      .patches = s->patches };
	}
	s->next = MAX(s->next, want->off + want->len);
	s->used = ++reads->clock;
	rq->stream = (uint8_t)(s - reads->streams);
}

uint32_t object_read_flags(const struct request *rq)
{
	const struct stream *s = stream_of(rq);

	if (rq->object_rounds >= ROUNDS_MAX ||
	    confwatch_config(rq->t->m->watch)->level < CONFIG_SPREAD_LEVEL)
		return 0;
	return READ_PARTS | READ_PATCHES | (s && bytes_ahead(s, rq) ? (uint32_t)READ_AHEAD : 0);
}

void object_read_learn(struct request *rq, const struct msg_read_rep *rep)
{
	struct wire_blob parts = rep->parts;
	struct wire_object_part part;
	struct stream *s;

	if (!stream_of(rq))
		object_read_note(rq);
	s = stream_of(rq);
	s->size = rep->size;
	s->change = rep->change;
	s->ctime = rep->ctime;
	s->opening = rq->t->nr_openings;
	s->asked_at = rq->msg.read.off;
	s->nr_parts = 0;
	wire_writer_release(&s->patches);
	if (rep->data.len)
		wire_put_bytes(&s->patches, rep->data.p, rep->data.len);
	while (object_parts_next(&parts, &part) > 0 && !ARRAY_ADD(s->parts, s->nr_parts, part))
		;
}

/* ---- reads ---- */

/* Fills W with the parts of OFF..END. False: neither they nor the patches have some bytes. */
static bool cut_parts(const struct stream *s, uint64_t off, uint64_t end, struct waiting_read *w)
{
	uint64_t covered = patches_apply(wire_blob_of(&s->patches), off, end, NULL);

	for (size_t i = 0; i < s->nr_parts && s->parts[i].off < end; i++) {
		struct wire_object_part part = s->parts[i];
		const uint64_t from = MAX(part.off, off);

		if (part.off + part.len <= off)
			continue;
		part.len = (uint32_t)(MIN(part.off + part.len, end) - from);
		part.object_off += (uint32_t)(from - part.off);
		part.off = from;
		if (ARRAY_ADD(w->parts, w->nr_parts, part))
			return false;
		covered += part.len;
	}
	return off < end && covered == end - off;
}

/* As object_cache_read(), for all parts. */
static int read_parts(const struct waiting_read *w, uint8_t *buf)
{
	const struct fstree *t = w->rq->t;
	int result = 0;

	for (size_t i = 0; i < w->nr_parts; i++) {
		int r = object_cache_read(t->m->object_reads->cache, t->fs, &w->parts[i],
					  buf ? buf + (w->parts[i].off - w->rq->msg.read.off) :
						NULL);

		if (r < 0 && r != -EREMOTE)
			return r;
		result = r ?: result;
	}
	return result;
}

/* A read that lies in one part needs no copy. */
static int assemble(const struct stream *s, const struct waiting_read *w, uint64_t end,
		    const void **ret_bytes)
{
	struct request *rq = w->rq;
	const uint64_t off = rq->msg.read.off;
	int r;

	if (w->nr_parts == 1 && w->parts->len == end - off)
		return object_cache_borrow(rq->t->m->object_reads->cache, rq->t->fs, w->parts,
					   ret_bytes);
	if (!rq->buf)
		rq->buf = malloc(rq->msg.read.len);
	r = rq->buf ? read_parts(w, rq->buf) : -ENOMEM;
	if (!r)
		patches_apply(wire_blob_of(&s->patches), off, end, rq->buf);
	*ret_bytes = rq->buf;
	return r;
}

static void read_ahead(const struct stream *s, const struct request *rq)
{
	const uint64_t off = rq->msg.read.off, ahead = bytes_ahead(s, rq);

	for (size_t i = 0; ahead && i < s->nr_parts && s->parts[i].off < off + ahead; i++)
		if (s->parts[i].off + s->parts[i].len > off)
			object_cache_read_ahead(rq->t->m->object_reads->cache, s->fs, &s->parts[i]);
}

static void arrived(void *ctx)
{
	struct object_reads *reads = ctx;
	struct waiting_read *w, *next, *ready = NULL;

	DL_FOREACH_SAFE(reads->waiting, w, next) {
		if (read_parts(w, NULL) == -EREMOTE)
			continue;
		DL_DELETE(reads->waiting, w);
		DL_APPEND(ready, w);
	}
	DL_FOREACH_SAFE(ready, w, next) {
		w->again(w->rq);
		free(w->parts);
		free(w);
	}
}

enum object_read_result object_read(struct request *rq, uint64_t change, uint64_t ctime,
				    void (*again)(void *rq), struct wire_blob *ret_data)
{
	struct waiting_read w = { .rq = rq, .again = again }, *kept;
	const uint64_t off = rq->msg.read.off;
	struct stream *s = stream_of(rq);
	const void *bytes = NULL;
	uint64_t end;
	int r = -ENODATA;

	/* A sequential reader asks for more parts before it has used all. */
	if (!s || !s->nr_parts || s->change != change || s->ctime != ctime ||
	    s->opening != rq->t->nr_openings || rq->object_rounds >= ROUNDS_MAX ||
	    off > s->asked_at + 2 * (uint64_t)AHEAD_MAX)
		return OBJECT_READ_UNKNOWN;
	end = MIN(off + rq->msg.read.len, s->size);
	if (cut_parts(s, off, end, &w)) {
		read_ahead(s, rq);
		r = assemble(s, &w, end, &bytes);
		if (r < 0)
			rq->object_rounds++;
	}
	kept = r == -EREMOTE ? malloc(sizeof(*kept)) : NULL;
	if (kept) {
		*kept = w;
		DL_APPEND(rq->t->m->object_reads->waiting, kept);
		return OBJECT_READ_WAITS;
	}
	free(w.parts);
	/* The object may have moved. */
	if (r < 0 && r != -ENODATA)
		s->nr_parts = 0;
	*ret_data = (struct wire_blob){ bytes, (uint32_t)(end - off) };
	return r < 0 ? OBJECT_READ_UNKNOWN : OBJECT_READ_DONE;
}

/* ---- life ---- */

static const struct config *config_of(void *mount)
{
	return confwatch_config(((struct mount *)mount)->watch);
}

int object_reads_start(struct mount *m)
{
	const struct object_client_conf conf = {
		.rpc = m->rpc,
		.self = m->conf.self->node_id,
		.port_offset = PORT_FILES,
		.config = config_of,
		.ctx = m,
		.is_mount = true,
		.threads = { m->conf.nr_transfer_threads, m->conf.self, m->conf.tls, m->conf.rdma }
	};
	int r;

	m->object_reads = calloc(1, sizeof(*m->object_reads));
	r = m->object_reads ? object_client_new(&conf, &m->objects) : -ENOMEM;
	return r < 0 ? r :
		       object_cache_new(m->loop, m->objects, arrived, m->object_reads,
					&m->object_reads->cache);
}

void object_reads_stop(struct mount *m)
{
	struct object_reads *reads = m->object_reads;
	struct waiting_read *w, *next;

	if (!reads)
		return;
	DL_FOREACH_SAFE(reads->waiting, w, next) {
		free(w->parts);
		free(w);
	}
	for (size_t i = 0; i < STREAMS; i++) {
		free(reads->streams[i].parts);
		wire_writer_release(&reads->streams[i].patches);
	}
	object_cache_free(reads->cache);
	object_client_free(m->objects);
	free(reads);
}
