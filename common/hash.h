/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The usual operations on a uthash table whose records come from malloc() and have the handle `hh`.
 * KEY is an lvalue of the type of the member FIELD; it is compared as bytes, so it has no padding.
 */
#ifndef CFS_COMMON_HASH_H
#define CFS_COMMON_HASH_H

#include <stdlib.h>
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

#endif
