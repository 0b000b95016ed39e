/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Inodes are in a hash, and each has its keys in a sorted array. Names sort before all other kinds. Each name says whether it is known
 * that no other follows before the next one here, so a name that is not here is absent or unknown by what its predecessor says.
 */
#include "fuse/delegation/owned.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/array.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "fs/objects/object.h"
#include "fs/ops/own.h"
#include "fs/quota/promise.h"
#include "fs/kv/store_keys.h"

/* To end a tenure costs a moment for each inode, and to add a name a moment for each that follows it. */
enum { INODES_MAX = 32768, BYTES_MAX = 64 << 20, CREDITS_MAX = 256, SET_ASIDE_MIN = 4 };
/* What a view says when it lacks something. No caller gets to see it. */
enum { LACKING = -EAGAIN };

struct owned_key {
	uint32_t klen, vlen;
	bool present;	 /* else it is a name that is known to be absent */
	bool next_known; /* of a name */
	uint8_t bytes[]; /* the key, then its value */
};

/* Quota that may be used. */
struct credit {
	struct quota_id id;
	struct promise left;
};

struct meta_iter {
	struct owned *o;
	const struct owned_inode *in;
	size_t at;
	char kind;
};

struct owned {
	uint64_t tenure;
	struct table by_number;
	struct owned_inode *inodes; /* the oldest first */
	size_t bytes;
	struct fs_view view;
	uint64_t end_ino; /* of the numbers that view.counters goes through */
	struct owned_lack lack;
	struct credit credits[CREDITS_MAX];
	size_t nr_credits;
};

/* ---- keys ---- */

static int compare(const struct owned_key *k, const void *key, size_t klen)
{
	return meta_key_compare(k->bytes, k->klen, key, klen);
}

static bool is_name(const void *key)
{
	return *(const char *)key == META_DENTRY;
}

/* Where the key is or would be. Every step is likely to miss the processor's cache, so a directory's own keys are not sought among its names. */
static size_t place_of(const struct owned_inode *in, const void *key, size_t klen)
{
	size_t lo = is_name(key) ? 0 : in->nr_names, hi = is_name(key) ? in->nr_names : in->nr_keys;

	while (lo < hi) {
		size_t mid = (lo + hi) / 2;

		if (compare(in->keys[mid], key, klen) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static struct owned_key *key_at(const struct owned_inode *in, size_t at, const void *key, size_t klen)
{
	return at < in->nr_keys && !compare(in->keys[at], key, klen) ? in->keys[at] : NULL;
}

/* Is it known that there is no name between those at AT - 1 and AT? */
static bool is_known_before(const struct owned_inode *in, size_t at)
{
	return at ? in->keys[at - 1]->next_known : in->first_known;
}

static size_t size_of(const struct owned_key *k)
{
	return sizeof(*k) + k->klen + k->vlen;
}

static int make_place(struct owned_inode *in, size_t at)
{
	if (ARRAY_RESERVE(in->keys, in->nr_keys + 1))
		return -ENOMEM;
	memmove(in->keys + at + 1, in->keys + at, (in->nr_keys++ - at) * sizeof(*in->keys));
	return 0;
}

static void drop_key(struct owned *o, struct owned_inode *in, size_t at)
{
	in->nr_names -= at < in->nr_names;
	o->bytes -= size_of(in->keys[at]);
	free(in->keys[at]);
	memmove(in->keys + at, in->keys + at + 1, (--in->nr_keys - at) * sizeof(*in->keys));
}

/* A name that goes leaves a trace only where its neighbours are not known. */
static int set_key(struct owned *o, struct owned_inode *in, const struct batch_item *it)
{
	size_t at = place_of(in, it->key, it->klen);
	struct owned_key *old = key_at(in, at, it->key, it->klen), *k;
	bool before = !is_name(it->key) || is_known_before(in, at), behind = old && is_name(it->key) ? old->next_known : before;

	if (!it->val && before && behind) {
		if (old)
			drop_key(o, in, at);
		return 0;
	}
	k = old && old->vlen == it->vlen ? old : malloc(sizeof(*k) + it->klen + it->vlen);
	if (!k || (!old && make_place(in, at) < 0)) {
		free(k);
		return -ENOMEM;
	}
	in->nr_names += !old && is_name(it->key);
	o->bytes -= old ? size_of(old) : 0;
	if (k != old)
		free(old);
	*k = (struct owned_key){ (uint32_t)it->klen, (uint32_t)it->vlen, it->val, behind };
	memcpy(k->bytes, it->key, it->klen);
	if (it->val)
		memcpy(k->bytes + it->klen, it->val, it->vlen);
	in->keys[at] = k;
	o->bytes += size_of(k);
	return 0;
}

static bool has_key(const struct owned_inode *in, const struct meta_key *k)
{
	return key_at(in, place_of(in, k->b, k->len), k->b, k->len);
}

/* ---- inodes ---- */

struct owned_inode *owned_find(const struct owned *o, uint64_t ino)
{
	return table_find(&o->by_number, ino);
}

struct owned_inode *owned_next(const struct owned *o, const struct owned_inode *in)
{
	return in ? in->next : o->inodes;
}

static struct owned_inode *find_or_add(struct owned *o, uint64_t ino, bool names_known)
{
	struct owned_inode *in = owned_find(o, ino);

	if (in || !(in = calloc(1, sizeof(*in))))
		return in;
	in->ino = ino;
	in->first_known = names_known;
	table_add(&o->by_number, &in->link, ino);
	DL_APPEND(o->inodes, in);
	return in;
}

void owned_give_back(struct owned *o, struct owned_inode *in)
{
	while (in->nr_keys)
		drop_key(o, in, in->nr_keys - 1);
	table_remove(&o->by_number, &in->link);
	DL_DELETE(o->inodes, in);
	free(in->keys);
	free(in);
}

bool owned_is_orphan(const struct owned_inode *in)
{
	return has_key(in, KEY_ORPHAN(in->ino));
}

bool owned_is_full(const struct owned *o)
{
	return o->by_number.nr >= INODES_MAX || o->bytes >= BYTES_MAX || o->nr_credits == CREDITS_MAX;
}

uint64_t owned_child(struct owned *o, uint64_t dir, const char *name)
{
	struct dentry de;

	return dentry_check_name(name) < 0 || dentry_load(&o->view, dir, name, &de) < 0 ? 0 : de.ino;
}

bool owned_knows(struct owned *o, uint64_t dir, const char *name)
{
	struct dentry de;

	return dentry_check_name(name) < 0 || dentry_load(&o->view, dir, name, &de) != LACKING;
}

/* ---- the view ---- */

static int lacks(struct owned *o, struct owned_lack lack)
{
	if (!o->lack.what)
		o->lack = lack;
	return LACKING;
}

/* NULL: it is noted what is lacking. */
static const struct owned_inode *inode_of(struct owned *o, const struct meta_key *k)
{
	uint64_t ino = meta_key_inode(k->b, MIN(k->len, META_LIVE_KEY_MAX));
	const struct owned_inode *in = owned_find(o, ino);

	if (!in)
		lacks(o, (struct owned_lack){ ino ? LACKS_INODE : LACKS_SERVER, ino });
	return in;
}

static int view_get_key(void *ctx, const struct meta_key *key, void **ret_val, size_t *ret_vlen)
{
	const struct owned_inode *in = inode_of(ctx, key);
	size_t at = in ? place_of(in, key->b, key->len) : 0;
	const struct owned_key *k = in ? key_at(in, at, key->b, key->len) : NULL;
	void *val;

	if (!in || (!k && is_name(key->b) && !is_known_before(in, at)))
		return lacks(ctx, (struct owned_lack){ LACKS_NAME, in ? in->ino : 0 });
	if (!k || !k->present)
		return -ENOENT;
	val = malloc(k->vlen + 1);
	if (!val)
		return -ENOMEM;
	*ret_val = memcpy(val, k->bytes + k->klen, k->vlen);
	*ret_vlen = k->vlen;
	return 0;
}

static int view_iter_new(void *ctx, const struct meta_key *from, struct meta_iter **ret_it)
{
	const struct owned_inode *in = inode_of(ctx, from);
	struct meta_iter *it = in ? malloc(sizeof(*it)) : NULL;

	if (!it)
		return in ? -ENOMEM : LACKING;
	*it = (struct meta_iter){ ctx, in, place_of(in, from->b, from->len), (char)from->b[0] };
	*ret_it = it;
	return 0;
}

/* It ends with the keys of the kind that it began with, which is as far as operations on one inode look. */
static int view_iter_next(struct meta_iter *it, const void **ret_key, size_t *ret_klen, const void **ret_val, size_t *ret_vlen)
{
	const struct owned_key *k;

	do {
		if (is_name(&it->kind) && !is_known_before(it->in, it->at))
			return lacks(it->o, (struct owned_lack){ LACKS_SERVER, it->in->ino });
		if (it->at == it->in->nr_keys || it->in->keys[it->at]->bytes[0] != it->kind)
			return 0;
		k = it->in->keys[it->at++];
	} while (!k->present);
	*ret_key = k->bytes;
	*ret_klen = k->klen;
	*ret_val = k->bytes + k->klen;
	*ret_vlen = k->vlen;
	return 1;
}

static void view_iter_free(struct meta_iter *it)
{
	free(it);
}

/* Backing files are only written here. The kernel has their pages, or the server is asked. */
static ssize_t view_read(void *ctx, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	(void)buf, (void)len, (void)off;
	return lacks(ctx, (struct owned_lack){ LACKS_SERVER, ino });
}

static int view_room(void *ctx, uint64_t *ret_total, uint64_t *ret_free)
{
	(void)ret_total, (void)ret_free;
	return lacks(ctx, (struct owned_lack){ LACKS_SERVER, 0 });
}

/* ---- numbers and quota ---- */

uint64_t owned_next_ino(const struct owned *o)
{
	return o->view.counters.next_ino;
}

void owned_use_numbers(struct owned *o, uint64_t first, uint64_t end)
{
	o->view.counters.next_ino = first;
	o->end_ino = end;
}

uint64_t owned_numbers_left(const struct owned *o)
{
	return o->end_ino - owned_next_ino(o);
}

static struct credit *credit_of(const struct owned *o, enum quota_type type, uint32_t id)
{
	for (const struct credit *c = o->credits; c < o->credits + o->nr_credits; c++)
		if (c->id.type == type && c->id.id == id)
			return (struct credit *)c;
	return NULL;
}

static struct promise needed_for(const struct quota_charge *c)
{
	return (struct promise){ (uint64_t)MAX(c->blocks, 0), (uint64_t)MAX(c->inodes, 0) };
}

/*
 * Who only frees something needs the server's word, too: it has to know whom to ask before it refuses somebody else. An inode that
 * is saved charges nothing on balance, and is counted here all the same, since it may be an orphan that is freed later.
 */
static bool is_covered(const struct owned *o, const struct quota_charge *c)
{
	const struct credit *credit = credit_of(o, c->type, c->id);
	struct promise needed = needed_for(c);

	return !c->id || (credit && credit->left.blocks >= needed.blocks && credit->left.inodes >= needed.inodes);
}

int owned_needed_quota(const struct owned *o, const struct txn *txn, struct batch *b)
{
	for (const struct quota_charge *c = txn->charges.of; c < txn->charges.of + txn->charges.nr; c++) {
		struct promise needed = needed_for(c);

		if (!is_covered(o, c))
			promise_put(b, 0, c->type, c->id, &needed);
	}
	return b->err;
}

static void add_to(uint64_t *left, uint64_t more)
{
	*left = more == QUOTA_UNLIMITED ? more : *left + more;
}

static int add_credit(struct owned *o, const struct batch_item *it)
{
	struct promise more;
	struct credit *c;
	unsigned type;
	uint32_t id;

	if (!meta_key_promised_id(it->key, it->klen, &type, &id) || promise_decode(it->val, it->vlen, &more) < 0)
		return -EBADMSG;
	c = credit_of(o, type, id);
	if (!c && o->nr_credits == CREDITS_MAX)
		return 0;
	if (!c)
		*(c = &o->credits[o->nr_credits++]) = (struct credit){ .id = { type, id } };
	add_to(&c->left.blocks, more.blocks);
	add_to(&c->left.inodes, more.inodes);
	return 0;
}

/* What is freed is not there to be used again: the server may have given it to another by then. */
static void spend(struct owned *o, const struct quota_charge *charge)
{
	struct credit *c = credit_of(o, charge->type, charge->id);
	struct promise used = needed_for(charge);

	if (!c)
		return;
	c->left.blocks -= MIN(c->left.blocks, used.blocks);
	c->left.inodes -= MIN(c->left.inodes, used.inodes);
}

/* ---- what the server gives ---- */

/* What is known here is newer than what the server tells. */
static int learn_name(struct owned *o, struct owned_inode *dir, const struct batch_item *it)
{
	size_t at = place_of(dir, it->key, it->klen);

	return key_at(dir, at, it->key, it->klen) || is_known_before(dir, at) ? 0 : set_key(o, dir, it);
}

/* LAST: the last name that was told. */
static int learn_stretch(struct owned *o, struct owned_inode *dir, const struct msg_take_req *req, const struct msg_take_rep *rep,
			 const struct batch_item *last)
{
	const struct meta_key *first = KEY_DENTRY(dir->ino, rep->from_start ? "" : req->entry);
	int r = rep->from_start ? 0 : learn_name(o, dir, &(struct batch_item){ .key = first->b, .klen = first->len });

	dir->first_known |= rep->from_start;
	dir->nr_changes = 0;
	for (size_t at = place_of(dir, first->b, first->len); !r && at < dir->nr_names; at++) {
		if (!rep->to_end && compare(dir->keys[at], last->key, last->klen) >= 0)
			break;
		dir->keys[at]->next_known = true;
	}
	return r;
}

/* The names of a directory that follow all new ones. They wait here, so that they move once and not for each new name. */
struct later_names {
	struct owned_key **keys;
	size_t nr;
};

static void set_aside(struct owned_inode *dir, const struct batch_item *last, struct later_names *later)
{
	const size_t first = MIN(place_of(dir, last->key, last->klen) + 1, dir->nr_names), nr = dir->nr_names - first;

	later->keys = nr > SET_ASIDE_MIN ? malloc(nr * sizeof(*later->keys)) : NULL;
	if (!later->keys)
		return;
	later->nr = nr;
	memcpy(later->keys, dir->keys + first, nr * sizeof(*dir->keys));
	memmove(dir->keys + first, dir->keys + dir->nr_names, (dir->nr_keys - dir->nr_names) * sizeof(*dir->keys));
	dir->nr_names -= nr;
	dir->nr_keys -= nr;
}

static void put_back(struct owned_inode *dir, const struct later_names *later)
{
	if (ARRAY_RESERVE(dir->keys, dir->nr_keys + later->nr))
		abort(); /* out of memory: names that exist would pass for absent */
	memmove(dir->keys + dir->nr_names + later->nr, dir->keys + dir->nr_names, (dir->nr_keys - dir->nr_names) * sizeof(*dir->keys));
	memcpy(dir->keys + dir->nr_names, later->keys, later->nr * sizeof(*dir->keys));
	dir->nr_names += later->nr;
	dir->nr_keys += later->nr;
}

static int learn_keys(struct owned *o, struct wire_blob keys)
{
	struct batch_item it;
	struct owned_inode *in;
	int r;

	for (size_t at = 0; (r = batch_next(keys.p, keys.len, &at, &it)) > 0;) {
		uint64_t ino = meta_key_inode(it.key, it.klen);

		if (!ino) {
			r = add_credit(o, &it);
		} else if (!is_name(it.key)) {
			in = find_or_add(o, ino, false);
			r = in ? set_key(o, in, &it) : -ENOMEM;
		} else if ((in = owned_find(o, ino))) { /* It may have been given back meanwhile. */
			r = learn_name(o, in, &it);
		}
		if (r < 0)
			return r;
	}
	return r;
}

int owned_take(struct owned *o, const struct msg_take_req *req, const struct msg_take_rep *rep)
{
	_cleanup_free_ struct later_names later = { 0 };
	struct owned_inode *in = owned_find(o, req->ino);
	struct batch_item it, last = { 0 };
	size_t nr_told = 0;
	int r;

	if (rep->nr_inos)
		owned_use_numbers(o, rep->first_ino, rep->first_ino + rep->nr_inos);
	for (size_t at = 0; batch_next(rep->keys.p, rep->keys.len, &at, &it) > 0;) {
		if (is_name(it.key) && meta_key_inode(it.key, it.klen)) {
			last = it;
			nr_told++;
		}
	}
	if (in && nr_told > 2)
		set_aside(in, &last, &later);
	r = learn_keys(o, rep->keys);
	if (later.nr)
		put_back(in, &later);
	in = owned_find(o, req->ino);
	return !r && in && (last.key || rep->to_end) ? learn_stretch(o, in, req, rep, &last) : r;
}

/* ---- operations ---- */

static bool makes_inode(const struct owned *o, const struct txn *txn)
{
	struct fs_counters after;
	struct batch_item it;

	for (size_t at = 0; batch_next(txn->meta.buf, txn->meta.len, &at, &it) > 0;)
		if (meta_key_is_system(it.key, it.klen, STORE_KEY_NEXT_INO) && !store_keys_counters_decode(it.val, it.vlen, &after))
			return after.next_ino != owned_next_ino(o);
	return false;
}

/* To reserve room is the server's word, and a copy is made of what only the server has. */
static void check_change(struct owned *o, const struct txn *txn)
{
	const bool cuts_much = own_cut_bytes(txn) > OWN_SHIP_BYTES;
	/* Only the server knows whether its disk can have a larger file. */
	const uint64_t large = (uint64_t)1 << 40;
	struct wire_blob parts = wire_blob_of(&txn->parts);
	struct wire_object_part part;
	struct extent e;

	for (size_t at = 0; extent_next(txn->extents.buf, txn->extents.len, &at, &e) > 0;)
		if (e.kind == EXTENT_COPY || e.kind == EXTENT_RESERVE || cuts_much || e.off + e.len > large)
			lacks(o, (struct owned_lack){ LACKS_SERVER, e.ino });
	while (object_parts_next(&parts, &part) > 0)
		if (part.off + part.len > large)
			lacks(o, (struct owned_lack){ LACKS_SERVER, part.ino });
	if (!owned_numbers_left(o) && makes_inode(o, txn))
		lacks(o, (struct owned_lack){ LACKS_NUMBERS, 0 });
	for (size_t i = 0; i < txn->charges.nr; i++)
		if (!is_covered(o, &txn->charges.of[i]))
			lacks(o, (struct owned_lack){ LACKS_QUOTA, 0 });
}

int owned_run(struct owned *o, struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn, struct owned_lack *ret_lack)
{
	int r;

	env->view = &o->view;
	env->tenure = o->tenure;
	o->lack = (struct owned_lack){ 0 };
	r = op_run(env, type, req, rep, txn);
	if (!r)
		r = txn->charges.err ? txn->charges.err : txn_error(txn);
	if (!r && !o->lack.what)
		check_change(o, txn);
	*ret_lack = o->lack;
	return r;
}

int owned_reap(struct owned *o, uint64_t ino, struct txn *txn)
{
	int r = op_free_orphan(&(struct op_env){ .view = &o->view }, ino, txn);

	return r < 0 ? r : txn_error(txn);
}

int owned_apply(struct owned *o, const struct txn *txn, uint64_t ship)
{
	struct owned_inode *in;
	struct batch_item it;
	uint64_t freed = 0; /* No operation frees two. */

	for (size_t at = 0; batch_next(txn->meta.buf, txn->meta.len, &at, &it) > 0;) {
		uint64_t ino = meta_key_inode(it.key, it.klen);
		bool is_new;

		if (!ino)
			continue;
		is_new = !owned_find(o, ino);
		o->view.counters.next_ino += is_new;
		in = find_or_add(o, ino, true);
		if (!in || set_key(o, in, &it) < 0)
			return -ENOMEM;
		in->is_made |= is_new;
		in->ship = ship;
		in->nr_changes += is_name(it.key);
		if (*(const char *)it.key == META_INODE && !it.val)
			freed = ino;
	}
	if (freed)
		owned_give_back(o, owned_find(o, freed));
	for (size_t i = 0; i < txn->charges.nr; i++)
		spend(o, &txn->charges.of[i]);
	return !!freed;
}

/* ---- life ---- */

int owned_new(uint64_t tenure, struct owned **ret_o)
{
	struct owned *o = calloc(1, sizeof(*o));

	if (!o)
		return -ENOMEM;
	o->tenure = tenure;
	o->view = (struct fs_view){ .keys = o,
				    .get = view_get_key,
				    .iter_new = view_iter_new,
				    .iter_next = view_iter_next,
				    .iter_free = view_iter_free,
				    .files = o,
				    .read = view_read,
				    .room = view_room };
	*ret_o = o;
	return 0;
}

struct owned *owned_free_some(struct owned *o, size_t n)
{
	while (o && o->inodes) {
		if (!n--)
			return o;
		owned_give_back(o, o->inodes);
	}
	if (o)
		table_release(&o->by_number);
	free(o);
	return NULL;
}

void owned_free(struct owned *o)
{
	owned_free_some(o, SIZE_MAX);
}
