/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See copy_state.h. Marks that must hold after a power loss are written with a sync. */
#include "cfsd/store/copy_state.h"

#include <errno.h>
#include <string.h>

#include "cfsd/store/boot_note.h"
#include "cfsd/store/checksum.h"
#include "cfsd/store/dirty.h"
#include "cfsd/store/intent_log.h"
#include "cfsd/store/store_redo.h"
#include "cfsd/disk/witness.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "fs/kv/store_keys.h"

#define COPYING "copying"
#define KEY_FORMER_POSITION KEY_LOCAL('P', 0)
#define KEY_FORMER_KEYS KEY_LOCAL('P', 1)
enum { POSITION_LEN = 16 };

bool copy_state_is_key(const void *key, size_t klen)
{
	uint64_t ino;

	return meta_key_is_system(key, klen, STORE_KEY_POSITION) || meta_key_is_system(key, klen, COPYING) ||
	       meta_key_is_system(key, klen, BOOT_NOTE_KEY) || meta_key_number(key, klen, META_REMOVED, &ino) ||
	       meta_key_number(key, klen, META_TRIMMED, &ino) || meta_key_number(key, klen, META_REWRITTEN, &ino);
}

static int commit_and_reload(struct store *s, const struct batch *b, bool sync)
{
	int r = meta_commit(store_meta(s), b, sync);

	return r < 0 ? r : store_reload(s);
}

static void put_former_position(struct batch *b, struct wire_logpos pos)
{
	uint8_t val[POSITION_LEN];

	put_le64(val, pos.epoch);
	put_le64(val + 8, pos.lsn);
	batch_put_key(b, KEY_FORMER_POSITION, val, sizeof(val));
}

struct wire_logpos copy_state_former_position(struct store *s)
{
	VIEW_VALUE(val);

	if (view_get(store_view(s), KEY_FORMER_POSITION, &val) < 0 || val.len != POSITION_LEN)
		return (struct wire_logpos){ 0 };
	return (struct wire_logpos){ get_le64(val.p), get_le64((const uint8_t *)val.p + 8) };
}

bool copy_state_has_former_keys(struct store *s)
{
	VIEW_VALUE(val);

	return view_get(store_view(s), KEY_FORMER_KEYS, &val) == 0;
}

int copy_state_put_mixed(struct batch *b)
{
	return batch_del_key(b, KEY_FORMER_KEYS);
}

int copy_state_mark_copying(struct store *s)
{
	BATCH_SCOPE(b);

	if (!copy_state_is_copying(s) && store_position(s).lsn) {
		put_former_position(&b, store_position(s));
		batch_put_key(&b, KEY_FORMER_KEYS, "", 0);
	}
	batch_put_key(&b, KEY_SYSTEM(COPYING), "1", 1);
	/* Whatever page the copy ends with, it can be opened. */
	store_keys_put_position(&b, (struct wire_logpos){ 0 });
	store_keys_put_counters(&b, &(struct fs_counters){ 0 });
	return commit_and_reload(s, &b, true);
}

int copy_state_mark_whole(struct store *s, struct wire_logpos pos)
{
	BATCH_SCOPE(b);

	batch_del_key(&b, KEY_SYSTEM(COPYING));
	batch_del_key(&b, KEY_FORMER_POSITION);
	copy_state_put_mixed(&b);
	store_keys_put_position(&b, pos);
	return commit_and_reload(s, &b, true);
}

int copy_state_set_position(struct store *s, struct wire_logpos pos)
{
	BATCH_SCOPE(b);

	store_keys_put_position(&b, pos);
	return commit_and_reload(s, &b, false);
}

static bool has(struct store *s, const char *what, char *ret_val, size_t size)
{
	VIEW_VALUE(val);

	if (view_get(store_view(s), KEY_SYSTEM(what), &val) < 0 || val.len > size)
		return false;
	memset(ret_val, 0, size);
	memcpy(ret_val, val.p, val.len);
	return true;
}

bool copy_state_is_copying(struct store *s)
{
	char val[1];

	return has(s, COPYING, val, sizeof(val));
}

int copy_state_power_lost(struct store *s, bool *ret_lost)
{
	int state = boot_note_load(store_meta(s));

	if (state < 0)
		return state;
	*ret_lost = state != BOOT_NOTE_CLOSED && state != BOOT_NOTE_THIS_BOOT;
	return 0;
}

int copy_state_note_opened(struct store *s)
{
	int r = checksums_allow_doubt(store_meta(s));

	if (!r)
		r = boot_note_opened(store_meta(s));
	if (r < 0)
		return r;
	witness_begin(store_witness(s), store_position(s).lsn);
	dirty_freeze(store_dirty(s), false);
	return 0;
}

int copy_state_note_lost(struct store *s)
{
	witness_note_loss(store_witness(s));
	dirty_freeze(store_dirty(s), true);
	return boot_note_lost(store_meta(s));
}

int copy_state_note_repaired(struct meta *m)
{
	return boot_note_repaired(m);
}

bool copy_state_is_repaired(struct store *s)
{
	return boot_note_load(store_meta(s)) == BOOT_NOTE_REPAIRED;
}

int copy_state_note_closed(struct store *s)
{
	int r = intent_log_end(store_intent_log(s));

	if (!r)
		r = redo_forget(store_data(s));
	if (!r)
		r = boot_note_closed(store_meta(s));
	if (!r)
		witness_end(store_witness(s));
	return r;
}
