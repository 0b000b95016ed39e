/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Values: u8 version, then le64 numbers; format: u8 0, le32 version of the whole layout. */
#include "fs/store_keys.h"

#include <errno.h>
#include <stdlib.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "fs/meta_key.h"

enum { FORMAT_VERSION = 4, FORMAT_OLDEST = 1, PAIR_VERSION = 1, FORMAT_LEN = 5, PAIR_LEN = 17 };

int store_keys_put_format(struct batch *b)
{
	uint8_t val[FORMAT_LEN] = { 0 };
	struct meta_key k;

	put_le32(val + 1, FORMAT_VERSION);
	meta_key_system(&k, STORE_KEY_FORMAT);
	return batch_put(b, k.b, k.len, val, sizeof(val));
}

static int put_pair(struct batch *b, const char *key, uint64_t first, uint64_t second)
{
	uint8_t val[PAIR_LEN] = { PAIR_VERSION };
	struct meta_key k;

	put_le64(val + 1, first);
	put_le64(val + 9, second);
	meta_key_system(&k, key);
	return batch_put(b, k.b, k.len, val, sizeof(val));
}

int store_keys_put_position(struct batch *b, struct wire_logpos pos)
{
	return put_pair(b, STORE_KEY_POSITION, pos.epoch, pos.lsn);
}

int store_keys_put_loss(struct batch *b, struct wire_logpos pos)
{
	return put_pair(b, STORE_KEY_LOSS, pos.epoch, pos.lsn);
}

int store_keys_put_counters(struct batch *b, const struct store_counters *c)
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

int store_keys_counters_decode(const void *val, size_t vlen, struct store_counters *ret_c)
{
	return pair_decode(val, vlen, &ret_c->next_ino, &ret_c->nr_inodes);
}

int store_keys_loss_decode(const void *val, size_t vlen, struct wire_logpos *ret_pos)
{
	return pair_decode(val, vlen, &ret_pos->epoch, &ret_pos->lsn);
}

static int get(struct meta *m, const char *key, void **ret_val, size_t *ret_vlen)
{
	struct meta_key k;

	meta_key_system(&k, key);
	return m->ops->get(m, k.b, k.len, ret_val, ret_vlen);
}

/* 1 ours, or one that ours can go on with; 0 there is none. */
static int check_format(struct meta *m, bool *ret_older)
{
	_cleanup_free_ void *val = NULL;
	size_t vlen;
	int r = get(m, STORE_KEY_FORMAT, &val, &vlen);
	uint32_t version;

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (vlen < FORMAT_LEN)
		return -EBADMSG;
	version = get_le32((const uint8_t *)val + 1);
	if (version > FORMAT_VERSION)
		return -EPROTONOSUPPORT;
	*ret_older = version < FORMAT_VERSION;
	return vlen == FORMAT_LEN && version >= FORMAT_OLDEST ? 1 : -EBADMSG;
}

static int load_pair(struct meta *m, const char *key, uint64_t *ret_first, uint64_t *ret_second)
{
	_cleanup_free_ void *val = NULL;
	size_t vlen;
	int r = get(m, key, &val, &vlen);

	if (r < 0)
		return r == -ENOENT ? -EBADMSG : r;
	return pair_decode(val, vlen, ret_first, ret_second);
}

/* One that is there only when something has happened: else it is as the caller has it. */
static int load_pair_if_any(struct meta *m, const char *key, uint64_t *ret_first, uint64_t *ret_second)
{
	_cleanup_free_ void *val = NULL;
	size_t vlen;
	int r = get(m, key, &val, &vlen);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	return pair_decode(val, vlen, ret_first, ret_second);
}

int store_keys_put_count(struct batch *b, const struct store_count *c)
{
	struct meta_key k;

	if (!c->end || c->next < c->end)
		return put_pair(b, STORE_KEY_COUNT, c->next, c->end);
	meta_key_system(&k, STORE_KEY_COUNT);
	return batch_del(b, k.b, k.len);
}

int store_keys_put_served(struct batch *b, const struct store_served *served)
{
	return put_pair(b, STORE_KEY_SERVED, served->ms, served->nr_graces);
}

int store_keys_load_count(struct meta *m, struct store_count *ret_c)
{
	*ret_c = (struct store_count){ 0 };
	return load_pair_if_any(m, STORE_KEY_COUNT, &ret_c->next, &ret_c->end);
}

int store_keys_load_served(struct meta *m, struct store_served *ret_served)
{
	*ret_served = (struct store_served){ 0 };
	return load_pair_if_any(m, STORE_KEY_SERVED, &ret_served->ms, &ret_served->nr_graces);
}

int store_keys_load(struct meta *m, struct store_keys *ret_state)
{
	struct store_keys st = { 0 };
	int r = check_format(m, &st.older);

	if (r > 0) {
		st.formatted = true;
		r = load_pair(m, STORE_KEY_POSITION, &st.pos.epoch, &st.pos.lsn);
		if (!r)
			r = load_pair(m, STORE_KEY_NEXT_INO, &st.counters.next_ino, &st.counters.nr_inodes);
		if (!r)
			r = load_pair_if_any(m, STORE_KEY_LOSS, &st.loss.epoch, &st.loss.lsn);
	}
	if (!r)
		*ret_state = st;
	return r;
}
