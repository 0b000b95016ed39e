/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/stripe_call.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_node.h"
#include "common/cleanup.h"
#include "common/disk/hash_avx2.h"
#include "fs/inode/blocks.h"
#include "fs/objects/erasure.h"

enum { PENDING = 1 }; /* a result: calls to slots are under way */
enum { PART_MAX = 256 << 10 };

/* A range of bytes within a shard. */
struct columns {
	uint32_t off, end;
};

/* A volume of the set, as the configuration had it at the beginning. */
struct source {
	uint32_t id;
	uint8_t slot;
	enum shard_stock stock;
	bool is_former, is_down, is_avoided;
	bool is_silent; /* It has failed without saying what it has, and is not asked again. */
	bool was_asked; /* for this part */
};

/* A read has one for each slot, and tries its twins in turn. Other verbs have one for each volume.
 */
struct slot_call {
	struct stripe_call *all;
	struct source *source; /* NULL: the slot is empty */
	bool is_damaged; /* A volume of the slot has answered so. */
	bool is_avoided; /* It is down or has lately been silent, so a read tries it last. */
	struct object_call *call;
	int status;
	struct columns wanted, asked;
	void *block; /* with `data` in it, once it has answered */
	struct wire_blob data;
};

struct stripe_call {
	struct object_client *client;
	const struct stripe_client_ops *ops;
	struct object_request rq;
	transfer_done done;
	void *ctx;
	struct stripe_call **handle;
	uint32_t code, shard_len;
	unsigned k, width;
	uint8_t *shards; /* of a PUT */
	struct source sources[CODE_WIDTH_MAX * SLOT_VOLUMES_MAX];
	unsigned nr_sources, nr_slots;
	struct transfer_result result;
	/* After a read has met too much damage, it goes on in parts. */
	struct {
		struct wire_writer bytes; /* of the earlier parts */
		uint32_t step; /* the most bytes in one part; 0: the read is not in parts */
		struct slot_call *slot; /* that has this part */
	} parts;
	struct slot_call slots[];
};

#define EACH_SLOT(sc, s) \
	for (struct slot_call *s = (sc)->slots; s < (sc)->slots + (sc)->nr_slots; s++)
#define EACH_SOURCE(sc, v) \
	for (struct source *v = (sc)->sources; v < (sc)->sources + (sc)->nr_sources; v++)

static void answered(void *ctx, int status, struct wire_blob result);

static void ask(struct slot_call *s, enum object_verb verb, struct wire_blob data)
{
	const struct object_request rq = { .verb = verb,
					   .place = s->source->id,
					   .wants_sizes = s->all->rq.wants_sizes,
					   .name = s->all->rq.name,
					   .data = data,
					   .off = s->asked.off,
					   .len = s->asked.end - s->asked.off };

	s->all->ops->cancel(&s->call);
	free(TAKE_PTR(s->block));
	s->status = s->all->ops->call(s->all->client, &rq, answered, s, &s->call);
}

static bool is_pending(struct stripe_call *sc)
{
	EACH_SLOT(sc, s) {
		if (s->call)
			return true;
	}
	return false;
}

/* ---- twins ---- */

/* Gives S the best volume of its slot that it has not had. False: there is none. */
static bool take_source(struct slot_call *s)
{
	struct source *best = NULL;

	EACH_SOURCE(s->all, v)
	{
		if (v->slot == s - s->all->slots && !v->was_asked && !v->is_silent &&
		    (!best || (best->is_avoided && !v->is_avoided)))
			best = v;
	}
	if (!best)
		return false;
	best->was_asked = true;
	s->source = best;
	return true;
}

/* No volume of the slot has given the bytes. A silent one may still have them. */
static int slot_error(const struct slot_call *s)
{
	EACH_SOURCE(s->all, v)
	{
		if (v->slot == s - s->all->slots && v->is_silent)
			return -EHOSTUNREACH;
	}
	return s->is_damaged ? -EIO : -ENOENT;
}

static void choose_sources(struct stripe_call *sc)
{
	EACH_SOURCE(sc, v)
	{
		v->was_asked = false;
	}
	EACH_SLOT(sc, s) {
		s->is_damaged = false;
		s->status = take_source(s) ? 0 : slot_error(s);
		s->is_avoided = !s->status && s->source->is_avoided;
	}
}

static bool is_read(const struct stripe_call *sc)
{
	return sc->rq.verb == OBJECT_GET || sc->rq.verb == OBJECT_REBUILD;
}

/* After a read from the slot has failed. */
static void ask_next_twin(struct slot_call *s)
{
	/* Until the configuration shows that too, the volume counts as silent. */
	if (s->status == OBJECT_MAY_LACK && s->source->stock != SHARDS_WHOLE)
		s->status = -ENOENT;
	s->is_damaged |= s->status == -EIO;
	s->source->is_silent = s->status != -EIO && s->status != -ENOENT;
	if (take_source(s))
		ask(s, OBJECT_GET, (struct wire_blob){ 0 });
	else
		s->status = slot_error(s);
}

/* ---- reading ---- */

static bool is_empty(struct columns c)
{
	return c.off >= c.end;
}

static struct columns hull(struct columns a, struct columns b)
{
	if (is_empty(a) || is_empty(b))
		return is_empty(a) ? b : a;
	return (struct columns){ MIN(a.off, b.off), MAX(a.end, b.end) };
}

static bool has_asked(const struct slot_call *s, struct columns c)
{
	return !s->status && s->asked.off <= c.off && c.end <= s->asked.end;
}

static void read_columns(struct slot_call *s, struct columns c)
{
	if (has_asked(s, c))
		return;
	s->asked = hull(s->asked, c);
	ask(s, OBJECT_GET, (struct wire_blob){ 0 });
}

/* Must its bytes come from the other slots? */
static bool is_left_out(const struct slot_call *s)
{
	return s->status || (s->is_avoided && is_empty(s->asked));
}

static struct columns columns_to_decode(struct stripe_call *sc)
{
	struct columns c = { 0 };

	EACH_SLOT(sc, s) {
		if (is_left_out(s))
			c = hull(c, s->wanted);
	}
	return c;
}

/* Reads C from K slots. Returns how many can give it. */
static unsigned read_sources(struct stripe_call *sc, struct columns c)
{
	enum { READ_ANYWAY, IDLE, AVOIDED, FAILED } ranks[CODE_WIDTH_MAX] = { 0 };
	unsigned nr = 0;

	EACH_SLOT(sc, s) {
		if (is_left_out(s))
			ranks[s - sc->slots] = s->status ? FAILED : AVOIDED;
		else
			ranks[s - sc->slots] = is_empty(hull(s->wanted, s->asked)) ? IDLE :
										     READ_ANYWAY;
	}
	for (unsigned rank = 0; rank < FAILED; rank++) {
		EACH_SLOT(sc, s) {
			if (ranks[s - sc->slots] != rank || nr == sc->k)
				continue;
			read_columns(s, hull(c, s->wanted));
			nr += !s->status;
		}
	}
	return nr;
}

static int read_error(struct stripe_call *sc)
{
	unsigned nr_absent = 0, nr_damaged = 0;
	bool is_deleted = false;

	EACH_SLOT(sc, s) {
		nr_absent += s->status == -ENOENT;
		nr_damaged += s->status == -EIO;
		/* A whole volume has every object that a row names. */
		if (sc->rq.verb == OBJECT_REBUILD && s->status == -ENOENT && s->source &&
		    s->source->stock == SHARDS_WHOLE && s - sc->slots != sc->rq.slot)
			is_deleted = true;
	}
	if (is_deleted)
		return -ENOENT;
	if (nr_absent + nr_damaged <= sc->width - sc->k)
		return -EHOSTUNREACH;
	if (sc->rq.verb == OBJECT_REBUILD)
		return nr_absent >= sc->k ? -ENOENT : -EIO;
	return nr_damaged ? -EIO : -ENOENT;
}

static const uint8_t *bytes_at(const struct slot_call *s, uint32_t off)
{
	return (const uint8_t *)s->data.p + (off - s->asked.off);
}

static int decode(struct stripe_call *sc, struct slot_call *s, struct columns c, uint8_t *to)
{
	const uint8_t *known[CODE_WIDTH_MAX] = { 0 };
	uint8_t *wanted[CODE_WIDTH_MAX] = { 0 };

	EACH_SLOT(sc, other) {
		if (other->block && has_asked(other, c))
			known[other - sc->slots] = bytes_at(other, c.off);
	}
	wanted[s - sc->slots] = to;
	return erasure_compute(sc->code, known, wanted, c.end - c.off);
}

/* Only the slots know how long the shards are. */
static int assemble_shard(struct stripe_call *sc)
{
	uint32_t len = 0;

	EACH_SLOT(sc, s) {
		if (s->block && len && s->data.len != len)
			return -EIO;
		len = s->block ? s->data.len : len;
	}
	sc->result.block = malloc(MAX(len, 1));
	sc->result.data = (struct wire_blob){ sc->result.block, len };
	return sc->result.block ? decode(sc, &sc->slots[sc->rq.slot], (struct columns){ 0, len },
					 sc->result.block) :
				  -ENOMEM;
}

/* Spares a copy of all bytes if nothing has to be decoded. */
static bool give_pieces(struct stripe_call *sc)
{
	struct object_pieces *pieces = sc->rq.ret_pieces;

	static_assert((int)OBJECT_PIECES_MAX >= (int)CODE_K_MAX, "each data shard can be a piece");
	EACH_SLOT(sc, s) {
		if (!is_empty(s->wanted) && !s->block)
			return false;
	}
	EACH_SLOT(sc, s) {
		if (is_empty(s->wanted))
			continue;
		pieces->bytes[pieces->nr] = (struct iovec){ (void *)bytes_at(s, s->wanted.off),
							    s->wanted.end - s->wanted.off };
		pieces->blocks[pieces->nr++] = TAKE_PTR(s->block);
	}
	sc->result.data.len = sc->rq.len;
	return true;
}

static int assemble(struct stripe_call *sc)
{
	uint8_t *to;
	int r = 0;

	if (sc->rq.ret_pieces && give_pieces(sc))
		return 0;
	EACH_SLOT(sc, s) {
		if (s->wanted.end - s->wanted.off != sc->rq.len || !s->block)
			continue;
		sc->result.data = (struct wire_blob){ bytes_at(s, s->wanted.off), sc->rq.len };
		sc->result.block = TAKE_PTR(s->block);
		return 0;
	}
	to = sc->result.block = malloc(sc->rq.len);
	if (!to)
		return -ENOMEM;
	sc->result.data = (struct wire_blob){ to, sc->rq.len };
	EACH_SLOT(sc, s) {
		const uint32_t len = s->wanted.end - s->wanted.off;

		if (len && s->block)
			memcpy(to, bytes_at(s, s->wanted.off), len);
		else if (len && !r)
			r = decode(sc, s, s->wanted, to);
		to += len;
	}
	return r;
}

/* 0: the slots have answered with enough bytes. */
static int collect(struct stripe_call *sc)
{
	const struct columns c = columns_to_decode(sc);
	const bool has_sources = is_empty(c) || read_sources(sc, c) == sc->k;

	EACH_SLOT(sc, s) {
		if (is_empty(s->wanted) || is_left_out(s))
			continue;
		read_columns(s, s->wanted);
		if (s->status)
			return s->status;
	}
	if (is_pending(sc))
		return PENDING;
	if (!has_sources && !is_empty(columns_to_decode(sc)))
		return read_error(sc);
	return 0;
}

/* ---- reading in parts: more than M shards may be damaged, if not in the same blocks ---- */

static bool has_met_damage(struct stripe_call *sc)
{
	EACH_SLOT(sc, s) {
		if (s->is_damaged)
			return true;
	}
	return false;
}

/* A rebuild takes the intact blocks of its own slot and of its twins too. */
static void begin_part(struct stripe_call *sc)
{
	const bool is_rebuild = sc->rq.verb == OBJECT_REBUILD;
	const uint32_t done = (uint32_t)sc->parts.bytes.len, off = sc->rq.off + done;
	const uint32_t first = is_rebuild ? done : off % sc->shard_len;
	uint32_t end = first - first % BLOCK_SIZE + sc->parts.step;

	EACH_SLOT(sc, s) {
		sc->ops->cancel(&s->call);
		free(TAKE_PTR(s->block));
		s->data.len = 0;
		s->wanted = s->asked = (struct columns){ 0 };
	}
	choose_sources(sc);
	if (!is_rebuild)
		end = MIN(MIN(end, sc->shard_len), first + sc->rq.len - done);
	sc->parts.slot = &sc->slots[is_rebuild ? sc->rq.slot : off / sc->shard_len];
	sc->parts.slot->wanted = (struct columns){ first, end };
}

/* Only at the end of the shards does a rebuild get fewer bytes than it wants. */
static int take_part(struct stripe_call *sc, bool *ret_is_last)
{
	struct slot_call *own = sc->parts.slot;
	const uint32_t wanted = own->wanted.end - own->wanted.off;
	uint32_t len = UINT32_MAX;
	_cleanup_free_ uint8_t *to = NULL;

	EACH_SLOT(sc, s) {
		if (!has_asked(s, own->wanted))
			continue;
		if (len != UINT32_MAX && s->data.len != len)
			return -EIO;
		len = s->data.len;
	}
	*ret_is_last = len < wanted ||
		       (sc->rq.verb == OBJECT_GET && sc->parts.bytes.len + len == sc->rq.len);
	if (!len)
		return sc->parts.bytes.len ? 0 : -EIO;
	if (own->block)
		return wire_put_bytes(&sc->parts.bytes, own->data.p, len);
	to = malloc(len);
	if (!to)
		return -ENOMEM;
	return decode(sc, own, (struct columns){ own->wanted.off, own->wanted.off + len }, to) ?:
		       wire_put_bytes(&sc->parts.bytes, to, len);
}

/* The parts shrink where they fail, down to one block, and grow again. */
static int advance_parts(struct stripe_call *sc)
{
	for (;; begin_part(sc)) {
		bool is_last = false;
		int r = collect(sc);

		if (r < 0 && has_met_damage(sc) && sc->parts.step > BLOCK_SIZE) {
			sc->parts.step /= 2;
			continue;
		}
		r = r ?: take_part(sc, &is_last);
		if (r)
			return r;
		if (is_last)
			break;
		sc->parts.step = MIN(2 * sc->parts.step, PART_MAX);
	}
	sc->result.data = wire_blob_of(&sc->parts.bytes);
	sc->result.block = TAKE_PTR(sc->parts.bytes.buf);
	return 0;
}

static bool may_copy_twin(struct stripe_call *sc)
{
	EACH_SOURCE(sc, v)
	{
		if (sc->rq.verb == OBJECT_REBUILD && v->slot == sc->rq.slot && v->is_former)
			return true;
	}
	return false;
}

static int advance_read(struct stripe_call *sc)
{
	int r = sc->parts.step ? advance_parts(sc) : collect(sc);

	if (sc->parts.step)
		return r;
	if (r < 0 && (has_met_damage(sc) || may_copy_twin(sc))) {
		sc->parts.step = PART_MAX;
		begin_part(sc);
		return advance_parts(sc);
	}
	if (r)
		return r;
	return sc->rq.verb == OBJECT_REBUILD ? assemble_shard(sc) : assemble(sc);
}

static int begin_get(struct stripe_call *sc)
{
	const uint32_t off = sc->rq.off, end = off + sc->rq.len;
	struct slot_call *last = &sc->slots[sc->k - 1];

	assert(sc->k && sc->k < sc->nr_slots);
	if (!sc->rq.len || end < off || end > sc->rq.size || sc->rq.size > OBJECT_SIZE_MAX)
		return -EINVAL;
	sc->shard_len = erasure_shard_len(sc->code, sc->rq.size);
	for (uint32_t i = off / sc->shard_len; i * sc->shard_len < end; i++) {
		const uint32_t first = i * sc->shard_len;

		sc->slots[i].wanted = (struct columns){ MAX(off, first) - first,
							MIN(end - first, sc->shard_len) };
	}
	/* A decode may need the padding too, and must not read that shard twice for it. */
	if (sc->rq.len == sc->rq.size && !is_left_out(last))
		read_columns(last, (struct columns){ 0, sc->shard_len });
	return advance_read(sc);
}

static int begin_rebuild(struct stripe_call *sc)
{
	struct slot_call *s = &sc->slots[sc->rq.slot];

	s->wanted.end = erasure_shard_len(sc->code, OBJECT_SIZE_MAX);
	s->status = -ENOENT;
	return advance_read(sc);
}

/* ---- the other verbs ---- */

/* Are the slots the same volumes as at the beginning, and do they have all earlier shards? */
static bool is_whole(const struct stripe_call *sc)
{
	struct stripe now;

	config_stripe_load(sc->ops->config(sc->client), sc->rq.place, &now);
	for (unsigned i = 0; i < sc->width; i++)
		if (!now.slots[i] || now.slots[i]->lacks_shards || !sc->slots[i].source ||
		    now.slots[i]->id != sc->slots[i].source->id)
			return false;
	return true;
}

static int advance_put(struct stripe_call *sc)
{
	EACH_SLOT(sc, s) {
		if (s->status)
			return s->status == -ENOENT ? -EREMCHG : s->status;
	}
	if (is_pending(sc))
		return PENDING;
	return is_whole(sc) ? 0 : -EREMCHG;
}

static int begin_put(struct stripe_call *sc)
{
	const uint32_t len = erasure_shard_len(sc->code, sc->rq.data.len);

	if (!len || !is_whole(sc))
		return len ? -EREMCHG : -EINVAL;
	sc->shards = erasure_encode(sc->code, sc->rq.data.p, sc->rq.data.len);
	if (!sc->shards)
		return -ENOMEM;
	for (size_t i = 0; i < sc->width; i++)
		ask(&sc->slots[i], OBJECT_PUT, (struct wire_blob){ sc->shards + i * len, len });
	return advance_put(sc);
}

/* The slots with a volume that has not answered. */
static unsigned nr_silent(struct stripe_call *sc, bool counts_formers)
{
	unsigned slots = 0;

	EACH_SLOT(sc, s) {
		if (s->status && s->status != -ENOENT && (counts_formers || !s->source->is_former))
			slots |= 1U << s->source->slot;
	}
	return (unsigned)__builtin_popcount(slots);
}

static int advance_delete(struct stripe_call *sc)
{
	if (is_pending(sc))
		return PENDING;
	EACH_SLOT(sc, s) {
		if (s->status && s->status != -ENOENT && !s->source->is_down &&
		    !s->source->is_former)
			return s->status;
	}
	return nr_silent(sc, false) > sc->width - sc->k ? -EHOSTUNREACH : 0;
}

/* The first name that a volume still has on its page, or NULL. */
static const char *first_name(struct stripe_call *sc)
{
	const char *first = NULL;

	EACH_SLOT(sc, s) {
		const char *name = object_names_next(&(struct wire_blob){ s->data.p, s->data.len });

		if (name && (!first || strcmp(name, first) < 0))
			first = name;
	}
	return first;
}

/* No page ends before the result does, unless its volume has no more names. */
static int merge_names(struct stripe_call *sc)
{
	struct wire_writer names = { 0 };
	const char *first;

	for (unsigned i = 0; i < OBJECT_NAMES_MAX && (first = first_name(sc)); i++) {
		const size_t len = strcspn(first, " ");
		unsigned intact = 0; /* a bit for each slot */

		EACH_SLOT(sc, s) {
			struct wire_blob rest = s->data;
			const char *name = object_names_next(&rest);

			if (!name || strcspn(name, " ") != len || strncmp(name, first, len) != 0)
				continue;
			s->data = rest;
			intact |= name[len] ? 0 : 1U << s->source->slot;
		}
		wire_put_bytes(&names, first, len);
		if (sc->rq.wants_sizes && (unsigned)__builtin_popcount(intact) < sc->k)
			wire_put_bytes(&names, " 0", 2);
		wire_put_bytes(&names, "", 1);
	}
	sc->result.block = names.buf;
	sc->result.data = wire_blob_of(&names);
	return names.err;
}

/* An object that can still be decoded is on K slots, and on each one that is whole. */
static int advance_list(struct stripe_call *sc)
{
	bool is_complete = nr_silent(sc, true) < sc->k;

	if (is_pending(sc))
		return PENDING;
	EACH_SLOT(sc, s) {
		is_complete |= !s->status && s->source->stock == SHARDS_WHOLE;
	}
	return is_complete ? merge_names(sc) : -EHOSTUNREACH;
}

static int advance(struct stripe_call *sc)
{
	switch (sc->rq.verb) {
	case OBJECT_PUT:
		return advance_put(sc);
	case OBJECT_DELETE:
		return advance_delete(sc);
	case OBJECT_LIST:
		return advance_list(sc);
	default:
		return advance_read(sc);
	}
}

static bool asks_all(enum object_verb verb)
{
	return verb == OBJECT_DELETE || verb == OBJECT_LIST;
}

static int begin_at_all(struct stripe_call *sc)
{
	EACH_SLOT(sc, s) {
		s->source = &sc->sources[s - sc->slots];
		if (s->source->is_down)
			s->status = -EHOSTUNREACH;
		else
			ask(s, sc->rq.verb, sc->rq.data);
	}
	return is_pending(sc) ? PENDING : -EHOSTUNREACH;
}

static int begin(struct stripe_call *sc)
{
	if (!asks_all(sc->rq.verb))
		choose_sources(sc);
	switch (sc->rq.verb) {
	case OBJECT_PUT:
		return begin_put(sc);
	case OBJECT_GET:
		return begin_get(sc);
	case OBJECT_REBUILD:
		return sc->rq.slot < sc->width ? begin_rebuild(sc) : -EINVAL;
	case OBJECT_DELETE:
	case OBJECT_LIST:
		return begin_at_all(sc);
	default:
		return -EINVAL;
	}
}

/* ---- life ---- */

void stripe_call_cancel(struct stripe_call **handle)
{
	struct stripe_call *sc = TAKE_PTR(*handle);

	if (!sc)
		return;
	EACH_SLOT(sc, s) {
		s->all->ops->cancel(&s->call);
		free(s->block);
	}
	free(sc->result.block);
	free(sc->shards);
	wire_writer_release(&sc->parts.bytes);
	free(sc);
}

static void take_answer(struct slot_call *s, int status, struct wire_blob result)
{
	const enum object_verb verb = s->all->rq.verb;
	const bool is_short = verb == OBJECT_GET ?
				      result.len != s->asked.end - s->asked.off :
				      verb == OBJECT_REBUILD && !result.len && !s->asked.off;

	s->status = status ?: is_short ? -EIO : 0;
	if (s->status && is_read(s->all))
		ask_next_twin(s);
	if (s->status || s->call || !result.len)
		return;
	s->block = s->all->ops->keep_result(s->all->client, s->source->id, &result);
	s->data = result;
}

static void answered(void *ctx, int status, struct wire_blob result)
{
	struct slot_call *s = ctx;
	struct stripe_call *sc = s->all;
	struct transfer_result *r = &sc->result;

	take_answer(s, status, result);
	r->status = advance(sc);
	if (r->status == PENDING)
		return;
	if (!r->status && sc->rq.ret_hash && sc->rq.verb == OBJECT_GET)
		r->hash = r->data.p ? object_hash(r->data.p, r->data.len) :
				      hash_pieces_fastest(sc->rq.ret_pieces->bytes,
							  sc->rq.ret_pieces->nr);
	*sc->handle = NULL;
	/* The caller may free the bytes of its request now. */
	EACH_SLOT(sc, other) {
		other->all->ops->cancel(&other->call);
	}
	sc->done(sc->ctx, r);
	stripe_call_cancel(&sc);
}

int stripe_call_start(struct object_client *cl, const struct stripe_client_ops *ops,
		      const struct object_request *rq, transfer_done done, void *ctx,
		      struct stripe_call **handle)
{
	const struct config *c = ops->config(cl);
	struct stripe_call *sc;
	struct stripe set;
	unsigned nr_slots;
	int r;

	if (!config_stripe_load(c, rq->place, &set))
		return config_stripe_was_destroyed(c, rq->place) ? -ENOENT : -EHOSTUNREACH;
	nr_slots = asks_all(rq->verb) ? set.nr_volumes : set.width;
	sc = *handle = malloc(sizeof(*sc) + nr_slots * sizeof(*sc->slots));
	if (!sc)
		return -ENOMEM;
	*sc = (struct stripe_call){ cl,
				    ops,
				    *rq,
				    done,
				    ctx,
				    handle,
				    set.code,
				    .k = set.k,
				    .width = set.width,
				    .nr_sources = set.nr_volumes,
				    .nr_slots = nr_slots };
	EACH_SLOT(sc, s) {
		*s = (struct slot_call){ .all = sc };
	}
	EACH_SOURCE(sc, v)
	{
		const struct config_fs *volume = set.volumes[v - sc->sources];

		*v = (struct source){ volume->id,
				      volume->slot,
				      config_shard_stock(volume),
				      .is_former = volume != set.slots[volume->slot],
				      .is_down = !node_is_up(c, volume->server),
				      .is_avoided = !ops->may_ask(cl, volume->server) };
		/* Its successor would otherwise wait for it at each shard that it lacks. */
		v->is_silent = v->is_former && v->is_down;
	}
	r = begin(sc);
	if (r == PENDING)
		return 0;
	stripe_call_cancel(handle);
	return r ?: -EHOSTUNREACH;
}
