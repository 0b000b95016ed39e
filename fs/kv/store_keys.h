/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The S keys: what the store knows about itself. */
#ifndef CFS_FS_STORE_KEYS_H
#define CFS_FS_STORE_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include "fs/kv/view.h"
#include "wire/message.h"

#define STORE_KEY_FORMAT "format"	   /* version of the layout */
#define STORE_KEY_POSITION "lsn"	   /* the last applied record */
#define STORE_KEY_NEXT_INO "next_ino" /* counters */
#define STORE_KEY_COUNT "count"	   /* how far inodes of an older version have been counted */
#define STORE_KEY_SERVED "served"	   /* the filesystem's own clock */
#define STORE_KEY_LOSS "loss"	   /* the record that says that acknowledged changes before it may be missing */

/* For how long it has been served, as last noted, and how many soft limits are exceeded: only for them that matters. */
struct store_served {
	uint64_t ms, nr_graces;
};

/* Inodes from `next` up to `end`, not included, may not be counted yet; 0, 0: all are. End 0: all there are when it begins. */
struct store_count {
	uint64_t next, end;
};

struct store_keys {
	bool formatted;
	bool older; /* made by an older version, whose layout is part of ours: to be marked by store_keys_put_format() */
	struct wire_logpos pos;
	struct fs_counters counters;
	struct wire_logpos loss; /* zeros: nothing was ever lost */
};

/* An empty store gives zeros. -EPROTONOSUPPORT: a newer version's, -EBADMSG: torn. */
int store_keys_load(const struct fs_view *view, struct store_keys *ret_state);
int store_keys_put_format(struct batch *b);
int store_keys_put_position(struct batch *b, struct wire_logpos pos);
int store_keys_put_counters(struct batch *b, const struct fs_counters *c);
int store_keys_put_loss(struct batch *b, struct wire_logpos pos);
int store_keys_put_count(struct batch *b, const struct store_count *c);
int store_keys_load_count(const struct fs_view *view, struct store_count *ret_c);
int store_keys_put_served(struct batch *b, const struct store_served *served);
/* Zeros as long as nothing was noted. */
int store_keys_load_served(const struct fs_view *view, struct store_served *ret_served);
int store_keys_loss_decode(const void *val, size_t vlen, struct wire_logpos *ret_pos);
int store_keys_counters_decode(const void *val, size_t vlen, struct fs_counters *ret_c);
/* -EBADMSG also if the key is missing. */
int store_keys_load_counters(const struct fs_view *view, struct fs_counters *ret_counters);

#endif
