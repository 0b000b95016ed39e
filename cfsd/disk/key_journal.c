/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disk/key_journal.h"

#include <errno.h>

#include "common/bytes.h"

/* docs/design/disk.md has the format. */
enum { KIND = 'J', KIND_AT = 9, KEY_LEN = 18, HEAD_LEN = 33 };
/* A message must be able to carry an entry. A larger one is left out. */
enum { ENTRY_MAX = 4 << 20, TRIM_ENTRIES = 4096 };

#define KEY_ENTRY(lsn) KEY_LOCAL(KIND, lsn)

struct entry {
	struct wire_logpos prev, pos;
	uint64_t offset;
	bool is_recovery;
	const uint8_t *keys, *end;
};

static bool is_same(struct wire_logpos a, struct wire_logpos b)
{
	return a.epoch == b.epoch && a.lsn == b.lsn;
}

/* An entry that is too short gets positions that link with no other. */
static bool next_entry(struct view_scan *s, struct entry *ret_entry)
{
	const uint8_t *key, *val;

	if (!view_next(s) || s->at.klen != KEY_LEN)
		return false;
	key = s->at.key;
	val = s->at.val;
	if (key[KIND_AT] != KIND)
		return false;
	*ret_entry = (struct entry){ .prev.lsn = UINT64_MAX,
				     .pos.lsn = get_be64(key + KIND_AT + 1) };
	if (s->at.vlen < HEAD_LEN)
		return true;
	ret_entry->prev = (struct wire_logpos){ get_le64(val), get_le64(val + 8) };
	ret_entry->pos.epoch = get_le64(val + 16);
	ret_entry->offset = get_le64(val + 24);
	ret_entry->is_recovery = val[32];
	ret_entry->keys = val + HEAD_LEN;
	ret_entry->end = val + s->at.vlen;
	return true;
}

int key_journal_load(struct key_journal *j, const struct fs_view *view, struct wire_logpos pos)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_ENTRY(pos.lsn), &val);

	j->start = (struct journal_start){ 0 };
	j->end = !r && val.len >= HEAD_LEN ? get_le64((const uint8_t *)val.p + 24) + val.len : 0;
	return r == -ENOENT ? 0 : r;
}

void key_journal_release(struct key_journal *j)
{
	wire_writer_release(&j->entry);
}

/* ---- writing ---- */

static void begin_entry(struct key_journal *j, struct wire_logpos prev, struct wire_logpos pos,
			bool is_recovery)
{
	uint8_t head[HEAD_LEN];

	put_le64(head, prev.epoch);
	put_le64(head + 8, prev.lsn);
	put_le64(head + 16, pos.epoch);
	put_le64(head + 24, j->end);
	head[32] = is_recovery;
	j->entry.len = 0;
	wire_put_bytes(&j->entry, head, sizeof(head));
}

static void add_key(struct key_journal *j, const void *key, size_t klen)
{
	uint8_t *p = wire_reserve(&j->entry, 2 + klen);

	if (!p)
		return;
	put_le16(p, (uint16_t)klen);
	memcpy(p + 2, key, klen);
}

static int end_entry(struct key_journal *j, struct wire_logpos pos, struct batch *b)
{
	if (j->entry.err || j->entry.len > ENTRY_MAX) {
		wire_writer_release(&j->entry);
		return 0;
	}
	j->end += j->entry.len;
	return batch_put_key(b, KEY_ENTRY(pos.lsn), j->entry.buf, j->entry.len);
}

int key_journal_add(struct key_journal *j, struct wire_logpos prev, struct wire_logpos pos,
		    struct wire_blob changes, struct batch *b)
{
	struct batch_item it;

	if (!j->is_on)
		return 0;
	begin_entry(j, prev, pos, false);
	for (size_t at = 0; batch_next(changes.p, changes.len, &at, &it) > 0;)
		if (it.klen && *(const char *)it.key != META_SYSTEM)
			add_key(j, it.key, it.klen);
	return end_entry(j, pos, b);
}

int key_journal_add_recovery(struct key_journal *j, struct wire_logpos prev, struct wire_logpos pos,
			     const uint64_t *inodes, size_t nr, struct batch *b)
{
	if (!j->is_on)
		return 0;
	begin_entry(j, prev, pos, true);
	for (size_t i = 0; i < nr; i++) {
		const struct meta_key *key = KEY_INODE(inodes[i]);

		add_key(j, key->b, key->len);
	}
	return end_entry(j, pos, b);
}

/* ---- reading ---- */

int key_journal_position_before(const struct fs_view *view, uint64_t lsn,
				struct wire_logpos *ret_pos)
{
	VIEW_SCAN(s, view, KEY_ENTRY(lsn), VIEW_SAME_NUMBER);
	struct entry e;

	if (!next_entry(&s, &e) || e.prev.lsn >= lsn)
		return s.err ?: -ENODATA;
	*ret_pos = e.prev;
	return 0;
}

/*
 * One primary makes all records of an epoch. So a history with a later record of that epoch also
 * has the one at POS, unless a recovery has skipped it.
 */
static bool follows(const struct entry *e, struct wire_logpos pos)
{
	return is_same(e->prev, pos) ||
	       (!e->is_recovery && e->prev.lsn < pos.lsn && e->pos.epoch == pos.epoch);
}

static int list_keys(const struct entry *e, struct batch *keys)
{
	for (const uint8_t *p = e->keys; p < e->end; p += 2 + get_le16(p)) {
		if (e->end - p < 2 || e->end - p - 2 < get_le16(p))
			return -ENODATA;
		if (e->is_recovery)
			batch_put(keys, p + 2, get_le16(p), "", 0);
		else
			batch_del(keys, p + 2, get_le16(p));
	}
	return keys->err;
}

int key_journal_read(const struct fs_view *view, struct wire_logpos *at, struct wire_logpos until,
		     size_t max_bytes, struct batch *keys)
{
	VIEW_SCAN(s, view, KEY_ENTRY(at->lsn + 1), VIEW_SAME_NUMBER);
	struct entry e;
	int r = 0;

	while (!r && !is_same(*at, until) && keys->len < max_bytes) {
		if (!next_entry(&s, &e) || !follows(&e, *at) || e.pos.lsn > until.lsn)
			return s.err ?: -ENODATA;
		r = list_keys(&e, keys);
		*at = e.pos;
	}
	return r;
}

/* ---- trimming ---- */

/* An offset behind the end is from before a break of the chain. */
static bool must_go(const struct journal_trim *t, const struct entry *e)
{
	return e->offset >= t->end || t->end - e->offset > t->max_bytes ||
	       (e->pos.lsn <= t->expired_lsn && t->end - e->offset > t->kept_bytes);
}

int key_journal_trim(const struct fs_view *view, struct journal_trim *t, struct batch *b)
{
	VIEW_SCAN(s, view, KEY_ENTRY(t->start.lsn), VIEW_SAME_NUMBER);
	struct entry e;

	for (unsigned i = 0; i < TRIM_ENTRIES; i++) {
		if (!next_entry(&s, &e)) {
			t->start.offset = t->end;
			return s.err;
		}
		t->start = (struct journal_start){ e.pos.lsn,
						   e.offset < t->end ? e.offset : t->end };
		if (!must_go(t, &e))
			return 0;
		batch_del(b, s.at.key, s.at.klen);
	}
	return 1;
}
