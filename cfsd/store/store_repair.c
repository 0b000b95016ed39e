/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/store_repair.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cfsd/store/boot_note.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/intent_file.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/leveldb/ldb_log.h"
#include "fs/inode/blocks.h"
#include "fs/inode/dentry.h"
#include "fs/kv/store_keys.h"
#include "fs/ops/content.h"
#include "fs/ops/own.h"
#include "fs/ops/recount.h"
#include "fs/quota/promise.h"
#include "fs/snapshot/saved_blocks.h"
#include "fs/snapshot/versions.h"

#define PLAN_MAX ((size_t)1 << 30)

bool store_repair_is_exact(const struct fs_view *view)
{
	VIEW_VALUE(val);

	return view_get(view, KEY_REPAIR_IS_EXACT, &val) == 0;
}

bool store_repair_has_whole_map(const struct fs_view *view, uint64_t ino)
{
	VIEW_VALUE(val);

	return !view_get(view, KEY_REPAIR_WHOLE_MAP(0), &val) ||
	       !view_get(view, KEY_REPAIR_WHOLE_MAP(ino), &val);
}

/* ---- keys that depend on others ---- */

/* Of sessions, their replies, locks and promises: what they begin with when a server takes them up
 * (session_io.c, lock_io.c). */
static bool is_readable(const struct batch_item *k)
{
	struct promise promise;
	unsigned type;
	uint64_t number;
	uint32_t slot;

	switch (*(const char *)k->key) {
	case META_SESSION:
		return meta_key_number(k->key, k->klen, META_SESSION, &number) &&
		       k->vlen >= sizeof(uint32_t);
	case META_REPLY:
		return meta_key_number(k->key, k->klen, META_REPLY, &number) &&
		       meta_key_slot(k->key, k->klen, &slot) && k->vlen >= sizeof(uint64_t);
	case META_TENURE:
		return meta_key_number(k->key, k->klen, META_TENURE, &number) &&
		       k->vlen == TENURE_VALUE_LEN;
	case META_LATE:
	case META_LOCK:
		return meta_key_lock_session(k->key, k->klen, &number);
	case META_MAPPED:
		return meta_key_number(k->key, k->klen, META_MAPPED, &number) &&
		       k->vlen == sizeof(uint64_t);
	case META_PROMISE:
		return meta_key_promised_id(k->key, k->klen, &type, &slot) &&
		       !promise_decode(k->val, k->vlen, &promise);
	default:
		return true;
	}
}

/*
 * A repair may take over a torn value from a log that cannot be checked. A file that is torn is an
 * error for who opens it; a session that is would be one for everybody, whenever a server starts.
 */
static int drop_unreadable(const struct fs_view *view, struct txn *txn)
{
	VIEW_SCAN(s, view, KEY_KIND(0), VIEW_TO_END);

	while (view_next(&s))
		if (!is_readable(&s.at))
			batch_del(&txn->meta, s.at.key, s.at.klen);
	return s.err;
}

/*
 * A range that was truncated and then written again can be back on the list of those to empty. The
 * recovery cuts each file to its size and empties its holes anyway.
 */
static int drop_pending_cuts(const struct fs_view *view, struct txn *txn)
{
	static const uint8_t kinds[] = { META_TRIMMED, META_REWRITTEN };
	int r = 0;

	for (size_t i = 0; !r && i < sizeof(kinds) && !store_repair_is_exact(view); i++) {
		VIEW_SCAN(s, view, KEY_KIND(kinds[i]), VIEW_SAME_KIND);

		while (view_next(&s) && s.number != LENGTHS_NUMBER)
			batch_del(&txn->meta, s.at.key, s.at.klen);
		r = s.err;
	}
	return r;
}

int store_mend(struct meta *m, int (*fn)(const struct fs_view *view, struct txn *txn))
{
	const struct fs_view view = meta_view(m);
	struct txn txn = { 0 };
	int r = fn(&view, &txn);

	if (!r)
		r = meta_commit(m, &txn.meta, true);
	txn_release(&txn);
	return r;
}

/* The recovery skips far beyond both numbers, so a lower bound will do for each. */
static int restore_system_keys(const struct fs_view *view, struct txn *txn)
{
	VIEW_SCAN(s, view, KEY_INODE(0), VIEW_SAME_KIND);
	struct fs_counters counters = { .next_ino = INODE_ROOT + 1 };
	struct wire_logpos pos = { 1, 1 };
	struct store_keys keys = { 0 };
	int r = store_keys_load(view, &keys);
	VIEW_VALUE(stored_pos);
	struct inode in;

	if (r < 0 && r != -EBADMSG)
		return r;
	while (view_next(&s)) {
		bool is_valid = !inode_decode(s.number, s.at.val, s.at.vlen, &in);

		if (s.number < SHADOW_FIRST) {
			counters.next_ino = MAX(counters.next_ino, s.number + 1);
			counters.nr_inodes += !is_valid || !(in.flags & INODE_HIDDEN);
		}
		if (is_valid && in.stamp.lsn > pos.lsn && in.stamp.epoch <= INT64_MAX)
			pos = in.stamp;
	}
	if (!r && !keys.formatted && !counters.nr_inodes)
		return s.err;
	if (!keys.formatted)
		store_keys_put_format(&txn->meta);
	if (view_get(view, KEY_SYSTEM(STORE_KEY_POSITION), &stored_pos) == -ENOENT)
		store_keys_put_position(&txn->meta, pos);
	counters.next_ino = MAX(counters.next_ino, keys.counters.next_ino);
	store_keys_put_counters(&txn->meta, &counters);
	return s.err;
}

int store_repair_keys(struct meta *m)
{
	static int (*const steps[])(const struct fs_view *view, struct txn *txn) = {
		drop_unreadable, drop_pending_cuts, restore_system_keys,
		blocks_repair,	 content_mark_lost, recount_repair,
	};
	int r = 0;

	for (size_t i = 0; !r && i < sizeof(steps) / sizeof(steps[0]); i++)
		r = store_mend(m, steps[i]);
	return r;
}

static int put_format(const struct fs_view *view, struct txn *txn)
{
	(void)view;
	store_keys_put_format(&txn->meta);
	store_repair_put_exact(&txn->meta, false);
	return txn->meta.err;
}

int store_repair_empty(struct store *s)
{
	int r = store_mend(store_meta(s), put_format);

	if (!r)
		r = store_repair_keys(store_meta(s));
	return r < 0 ? r : store_reload(s);
}

/* ---- the plan: what to change after LevelDB's repair ---- */

struct plan {
	struct fs_view view;
	struct txn txn;
	bool is_exact;
	uint64_t nr_old_names;
};

static bool can_read(const struct fs_view *view, const struct meta_key *k)
{
	VIEW_VALUE(val);
	int r = view_get(view, k, &val);

	return !r || r == -ENOENT;
}

static bool names_removed_inode(const struct fs_view *view, const struct batch_item *k)
{
	struct dentry d;
	VIEW_VALUE(val);

	return *(const char *)k->key == META_DENTRY && !dentry_decode(k->val, k->vlen, &d) &&
	       view_get(view, KEY_INODE(d.ino), &val) == -ENOENT;
}

static bool matches_head_sum(const struct fs_view *view, uint64_t ino, const struct batch_item *k)
{
	struct inode in;

	return !inode_load(view, ino, &in) && in.head_sum.is_known &&
	       in.head_sum.value == inode_part_hash("", 0, k->val, k->vlen);
}

/* Old garbage may be in use again, and old inline bytes must not pass for those of a later row. */
static bool is_harmful_if_old(const struct fs_view *view, const struct batch_item *k)
{
	struct meta_key row = meta_key_copy(k->key, k->klen);
	const char kind = *(const char *)k->key;

	row.b[0] = META_MAP_ROW;
	return kind == META_GARBAGE || (kind == META_MAP_BYTES && can_read(view, &row));
}

static bool can_read_all(const struct fs_view *view, uint8_t kind)
{
	VIEW_SCAN(s, view, KEY_KIND(kind), VIEW_SAME_KIND);

	while (view_next(&s))
		;
	return !s.err;
}

/* The key's latest value may be in a damaged block, and the repair would leave an older one. */
static void plan_for_key(void *ctx, const struct batch_item *old)
{
	struct plan *p = ctx;
	const void *key = old->key;
	size_t klen = old->klen;
	char kind = *(const char *)key;
	uint64_t ino;

	if (meta_key_is_system(key, klen, BOOT_NOTE_KEY) ||
	    (meta_key_number(key, klen, META_CONTENT, &ino) &&
	     matches_head_sum(&p->view, ino, old)))
		return;
	/* Under a readable inode, no contents are better than old ones. */
	if (copy_state_is_key(key, klen) || names_removed_inode(&p->view, old) ||
	    is_harmful_if_old(&p->view, old) ||
	    (meta_key_number(key, klen, META_CONTENT, &ino) &&
	     can_read(&p->view, KEY_INODE(ino)))) {
		batch_del(&p->txn.meta, key, klen);
		return;
	}
	if (meta_key_inode(key, klen) || kind == META_QUOTA || kind == META_POOL ||
	    kind == META_MAP || kind == META_MAP_ROW || kind == META_MAP_BYTES ||
	    kind == META_OBJECT)
		p->is_exact = false;
	if (!meta_key_number(key, klen, META_DENTRY, &ino) || !ino)
		return;
	batch_put_key(&p->txn.meta, KEY_REPAIR_OLD_ENTRIES(ino), "", 0);
	batch_put_key(&p->txn.meta, KEY_REPAIR_OLD_NAME(p->nr_old_names++), key, klen);
}

static bool has_whole_maps(struct meta *m)
{
	const struct fs_view view = meta_view(m);

	if (boot_note_load(m) == BOOT_NOTE_REPAIRED && !store_repair_has_whole_map(&view, 0))
		return false;
	return can_read_all(&view, META_MAP_ROW) && can_read_all(&view, META_MAP);
}

/* 1: LevelDB must repair the database. */
static int plan_for_tables(struct meta *m, bool is_ordered, struct plan *p)
{
	int r;

	p->view = meta_view(m);
	p->is_exact = true;
	r = meta_leveldb_find_doubtful(m, plan_for_key, p);
	if (r < 0)
		return r;
	/* Without the first key the intent log is not replayed. The second is an earlier loss. */
	p->is_exact &= can_read(&p->view, INTENT_KEY_GENERATION) &&
		       can_read(&p->view, KEY_SYSTEM("data_loss"));
	/* A repair of an older version, which was interrupted, may have removed the evidence. */
	if (is_ordered && !r)
		p->is_exact = false;
	/* The intent log has been replayed since the last repair, or as far as that is possible. */
	if (boot_note_load(m) == BOOT_NOTE_REPAIRED && !store_repair_is_exact(&p->view)) {
		p->is_exact = false;
		intent_file_end_entries(&p->view, &p->txn);
	}
	if ((r || !is_ordered) && can_read(&p->view, INTENT_KEY_GENERATION) && has_whole_maps(m))
		batch_put_key(&p->txn.meta, KEY_REPAIR_WHOLE_MAP(0), "", 0);
	/* A small database may have nothing else left, and must not pass for a new one. */
	if (!can_read(&p->view, KEY_SYSTEM(STORE_KEY_FORMAT)))
		store_keys_put_format(&p->txn.meta);
	return r || is_ordered;
}

/* IS_ORDERED: the file `repairing` was there, and empty. 1: LevelDB must repair the database. */
static int make_plan(const char *meta_dir, bool is_ordered, struct batch *ret_batch)
{
	struct plan p = { 0 };
	struct meta *m;
	int r;

	ldb_correct_flipped_bits(meta_dir);
	ldb_restore_current(meta_dir);
	r = meta_leveldb_open(meta_dir, &m);
	if (!r) {
		r = plan_for_tables(m, is_ordered, &p);
		m->ops->close(m);
	} else if (r == -EIO || r == -EBADMSG) {
		r = 1;
		if (ldb_lacks_only_manifest(meta_dir))
			batch_put_key(&p.txn.meta, KEY_REPAIR_DROPPED_NOTHING, "", 0);
	}
	store_repair_put_exact(&p.txn.meta, p.is_exact);
	*ret_batch = p.txn.meta;
	return r < 0 ? r : p.txn.meta.err < 0 ? p.txn.meta.err : r;
}

/* The plan is the file's content, because a repair that has begun leaves nothing to plan from. */
static int load_plan(const char *dir, const char *meta_dir, struct batch *ret_batch)
{
	_cleanup_free_ char *text = NULL;
	struct batch_item item;
	size_t len = 0, pos = 0;
	int r = file_load(dir, STORE_REPAIRING, PLAN_MAX, &text, &len), written;

	if (r < 0 && r != -ENOENT)
		return r;
	while (len && (r = batch_next(text, len, &pos, &item)) > 0)
		;
	if (len && !r)
		return batch_append(ret_batch, text, len) < 0 ? -ENOMEM : 1;
	r = make_plan(meta_dir, r != -ENOENT, ret_batch);
	written = r > 0 ? file_replace(dir, STORE_REPAIRING, ret_batch->buf, ret_batch->len, 0600) :
			  0;
	return written < 0 ? written : r;
}

int store_repair_disk(const char *dir)
{
	_cleanup_free_ char *meta_dir = file_join(dir, "meta");
	_cleanup_free_ char *mark = file_join(dir, STORE_REPAIRING);
	BATCH_SCOPE(plan);
	struct meta *m;
	int r = meta_dir && mark ? load_plan(dir, meta_dir, &plan) : -ENOMEM;

	if (r > 0)
		r = meta_leveldb_repair(meta_dir);
	if (!r)
		r = meta_leveldb_open(meta_dir, &m);
	if (r)
		return r;
	/* An earlier repair, from which the replica has not recovered yet, may have dropped keys.
	 */
	if (boot_note_load(m) == BOOT_NOTE_REPAIRED)
		batch_del_key(&plan, KEY_REPAIR_DROPPED_NOTHING);
	r = copy_state_note_repaired(m);
	if (!r)
		r = meta_commit(m, &plan, false);
	if (!r)
		r = store_repair_keys(m);
	m->ops->close(m);
	return r < 0 ? r : unlink(mark) < 0 && errno != ENOENT ? -errno : file_sync_dir(dir);
}
