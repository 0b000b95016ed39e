/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The usual operations on a uthash table whose records come from malloc() and have the handle `hh`.
 * KEY is an lvalue of the type of the member FIELD; it is compared as bytes, so it has no padding.
 */
#ifndef CFS_COMMON_HASH_H
#define CFS_COMMON_HASH_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

/* The record with KEY, or NULL. */
#define HASH_LOOKUP(head, field, key) \
	({ \
		_Static_assert(sizeof(key) == sizeof((head)->field), "wrong type of key"); \
		typeof(*(head)) *found_; \
		HASH_FIND(hh, head, &(key), sizeof(key), found_); \
		found_; \
	})

/* The same, but a missing record is added, all zero except for its key. NULL: no memory. */
#define HASH_LOOKUP_OR_ADD(head, field, key) \
	({ \
		typeof(*(head)) *record_ = HASH_LOOKUP(head, field, key); \
		if (!record_ && (record_ = calloc(1, sizeof(*record_)))) { \
			record_->field = (key); \
			HASH_ADD(hh, head, field, sizeof(key), record_); \
		} \
		record_; \
	})

/* Frees all records, and leaves the table empty. */
#define HASH_FREE_ALL(head) \
	do { \
		typeof(*(head)) *record_ = (head), *next_; \
		HASH_CLEAR(hh, head); \
		for (; record_; record_ = next_) { \
			next_ = record_->hh.next; \
			free(record_); \
		} \
	} while (0)

/* ---- FNV-1a: a short hash that is the same on all nodes. It resists no attacker. ---- */

#define FNV_START UINT64_C(0xcbf29ce484222325)

/* HASH is FNV_START, or the result for the bytes before. */
static inline uint64_t fnv_add(uint64_t hash, const void *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		hash = (hash ^ ((const uint8_t *)bytes)[i]) * UINT64_C(0x100000001b3);
	return hash;
}

/* Without its terminating zero. */
static inline uint64_t fnv_add_text(uint64_t hash, const char *text)
{
	return fnv_add(hash, text, strlen(text));
}

#endif
