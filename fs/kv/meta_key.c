/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/kv/meta_key.h"

#include <assert.h>
#include <string.h>

#include "common/bytes.h"

struct meta_key *meta_key_add(struct meta_key *k, uint64_t number, size_t bytes)
{
	put_be64(k->b + k->len, number << (64 - 8 * bytes));
	k->len += bytes;
	return k;
}

struct meta_key *meta_key_add_name(struct meta_key *k, const char *name)
{
	size_t len = strlen(name);

	assert(k->len + len <= META_LIVE_KEY_MAX);
	memcpy(k->b + k->len, name, len);
	k->len += len;
	return k;
}

struct meta_key *meta_key_behind(struct meta_key *k)
{
	assert(k->len < sizeof(k->b));
	k->b[k->len++] = 0;
	return k;
}

bool meta_key_lock_session(const void *key, size_t klen, uint64_t *ret_session)
{
	if (klen != 17)
		return false;
	*ret_session = get_be64((const uint8_t *)key + 9);
	return true;
}

bool meta_key_promised_id(const void *key, size_t klen, unsigned *ret_type, uint32_t *ret_id)
{
	const uint8_t *k = key;

	if (klen != 14 || k[0] != META_PROMISE)
		return false;
	*ret_type = k[9];
	*ret_id = get_be32(k + 10);
	return true;
}

bool meta_key_quota_id(const void *key, size_t klen, unsigned *ret_type, uint32_t *ret_id)
{
	const uint8_t *k = key;

	if (klen != 6 || k[0] != META_QUOTA)
		return false;
	*ret_type = k[1];
	*ret_id = get_be32(k + 2);
	return true;
}

uint64_t meta_key_inode(const void *key, size_t klen)
{
	static const char kinds[] = { META_INODE, META_DENTRY, META_CONTENT, META_TARGET, META_XATTR, META_ORPHAN, META_HOLE };
	const uint8_t *k = key;

	return klen > sizeof(uint64_t) && klen <= META_LIVE_KEY_MAX && memchr(kinds, k[0], sizeof(kinds)) ? get_be64(k + 1) : 0;
}

bool meta_key_is_system(const void *key, size_t klen, const char *what)
{
	const uint8_t *k = key;
	size_t len = strlen(what);

	return klen == 1 + len && k[0] == META_SYSTEM && !memcmp(k + 1, what, len);
}

bool meta_key_number(const void *key, size_t klen, char kind, uint64_t *ret_number)
{
	const uint8_t *k = key;

	if (klen < 9 || k[0] != (uint8_t)kind)
		return false;
	*ret_number = get_be64(k + 1);
	return true;
}

const char *meta_key_name(const void *key, size_t klen, size_t *ret_len)
{
	*ret_len = klen - 9;
	return (const char *)key + 9;
}

bool meta_key_slot(const void *key, size_t klen, uint32_t *ret_slot)
{
	const uint8_t *k = key;

	if (klen != 13 || k[0] != META_REPLY)
		return false;
	*ret_slot = get_be32(k + 9);
	return true;
}

int meta_key_compare(const void *a, size_t alen, const void *b, size_t blen)
{
	int c = memcmp(a, b, alen < blen ? alen : blen);

	return c ? c : (alen > blen) - (alen < blen);
}
