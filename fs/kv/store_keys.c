/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Values: u8 version, then le64 numbers; format: u8 0, le32 version of the whole layout. */
#include "fs/kv/store_keys.h"

#include <errno.h>

#include "common/bytes.h"

/*
 * FORMAT_OF_FIRST_LEVEL is what a new store gets, and what opening raises an older store to. It never changes: a node must be able
 * to go back to the previous version, and new members copy this key. Only a replicated record may write a higher format, once the
 * cluster's level allows it. FORMAT_NEWEST is the highest format that this version reads.
 */
enum { FORMAT_OLDEST = 1, FORMAT_OF_FIRST_LEVEL = 4, FORMAT_NEWEST = 4 };
enum { PAIR_VERSION = 1, FORMAT_LEN = 5, PAIR_LEN = 17 };

int store_keys_put_format(struct batch *b)
{
	uint8_t val[FORMAT_LEN] = { 0 };

	put_le32(val + 1, FORMAT_OF_FIRST_LEVEL);
	return batch_put_key(b, KEY_SYSTEM(STORE_KEY_FORMAT), val, sizeof(val));
}

static int put_pair(struct batch *b, const char *key, uint64_t first, uint64_t second)
{
	uint8_t val[PAIR_LEN] = { PAIR_VERSION };

	put_le64(val + 1, first);
	put_le64(val + 9, second);
	return batch_put_key(b, KEY_SYSTEM(key), val, sizeof(val));
}

int store_keys_put_position(struct batch *b, struct wire_logpos pos)
{
	return put_pair(b, STORE_KEY_POSITION, pos.epoch, pos.lsn);
}

int store_keys_put_loss(struct batch *b, struct wire_logpos pos)
{
	return put_pair(b, STORE_KEY_LOSS, pos.epoch, pos.lsn);
}

int store_keys_put_counters(struct batch *b, const struct fs_counters *c)
{
	return put_pair(b, STORE_KEY_NEXT_INO, c->next_ino, c->nr_inodes);
}

static int pair_decode(const void *val, size_t vlen, uint64_t *ret_first, uint64_t *ret_second)
{
	const uint8_t *v = val;

	if (vlen && v[0] > PAIR_VERSION)
		return -EPROTONOSUPPORT;
	if (vlen != PAIR_LEN || v[0] != PAIR_VERSION)
		return -EBADMSG;
	*ret_first = get_le64(v + 1);
	*ret_second = get_le64(v + 9);
	return 0;
}

int store_keys_counters_decode(const void *val, size_t vlen, struct fs_counters *ret_c)
{
	return pair_decode(val, vlen, &ret_c->next_ino, &ret_c->nr_inodes);
}

int store_keys_loss_decode(const void *val, size_t vlen, struct wire_logpos *ret_pos)
{
	return pair_decode(val, vlen, &ret_pos->epoch, &ret_pos->lsn);
}

/* 1 ours, or one that ours can go on with; 0 there is none. */
static int check_format(const struct fs_view *view, bool *ret_older)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_SYSTEM(STORE_KEY_FORMAT), &val);
	uint32_t version;

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (val.len < FORMAT_LEN)
		return -EBADMSG;
	version = get_le32((const uint8_t *)val.p + 1);
	if (version > FORMAT_NEWEST)
		return -EPROTONOSUPPORT;
	*ret_older = version < FORMAT_OF_FIRST_LEVEL;
	return val.len == FORMAT_LEN && version >= FORMAT_OLDEST ? 1 : -EBADMSG;
}

/* Returns ABSENT when there is no such key, and leaves the numbers as they are. */
static int load_pair(const struct fs_view *view, const char *key, int absent, uint64_t *ret_first, uint64_t *ret_second)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_SYSTEM(key), &val);

	if (r < 0)
		return r == -ENOENT ? absent : r;
	return pair_decode(val.p, val.len, ret_first, ret_second);
}

int store_keys_put_count(struct batch *b, const struct store_count *c)
{
	if (!c->end || c->next < c->end)
		return put_pair(b, STORE_KEY_COUNT, c->next, c->end);
	return batch_del_key(b, KEY_SYSTEM(STORE_KEY_COUNT));
}

int store_keys_put_served(struct batch *b, const struct store_served *served)
{
	return put_pair(b, STORE_KEY_SERVED, served->ms, served->nr_graces);
}

int store_keys_load_count(const struct fs_view *view, struct store_count *ret_c)
{
	*ret_c = (struct store_count){ 0 };
	return load_pair(view, STORE_KEY_COUNT, 0, &ret_c->next, &ret_c->end);
}

int store_keys_load_served(const struct fs_view *view, struct store_served *ret_served)
{
	*ret_served = (struct store_served){ 0 };
	return load_pair(view, STORE_KEY_SERVED, 0, &ret_served->ms, &ret_served->nr_graces);
}

int store_keys_load_counters(const struct fs_view *view, struct fs_counters *ret_counters)
{
	return load_pair(view, STORE_KEY_NEXT_INO, -EBADMSG, &ret_counters->next_ino, &ret_counters->nr_inodes);
}

int store_keys_load(const struct fs_view *view, struct store_keys *ret_state)
{
	struct store_keys st = { 0 };
	int r = check_format(view, &st.older);

	if (r > 0) {
		st.formatted = true;
		r = load_pair(view, STORE_KEY_POSITION, -EBADMSG, &st.pos.epoch, &st.pos.lsn);
		if (!r)
			r = store_keys_load_counters(view, &st.counters);
		if (!r)
			r = load_pair(view, STORE_KEY_LOSS, 0, &st.loss.epoch, &st.loss.lsn);
	}
	if (!r)
		*ret_state = st;
	return r;
}
