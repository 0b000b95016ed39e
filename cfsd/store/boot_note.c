/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/boot_note.h"

#include <errno.h>
#include <string.h>

#include "cfsd/store/store_repair.h"
#include "common/boot.h"
#include "fs/kv/batch.h"
#include "fs/kv/meta_key.h"

static const char lost[BOOT_ID_LEN], repaired[BOOT_ID_LEN] = "repaired";

int boot_note_load(struct meta *m)
{
	const struct fs_view view = meta_view(m);
	char now[BOOT_ID_LEN];
	VIEW_VALUE(val);
	int r = view_get(&view, KEY_SYSTEM(BOOT_NOTE_KEY), &val);

	if (r < 0)
		return r == -ENOENT ? BOOT_NOTE_CLOSED : r;
	if (val.len != BOOT_ID_LEN || !memcmp(val.p, lost, BOOT_ID_LEN))
		return BOOT_NOTE_LOST;
	if (!memcmp(val.p, repaired, BOOT_ID_LEN))
		return BOOT_NOTE_REPAIRED;
	r = boot_id(now);
	if (r < 0)
		return r;
	return memcmp(val.p, now, BOOT_ID_LEN) != 0 ? BOOT_NOTE_OTHER_BOOT : BOOT_NOTE_THIS_BOOT;
}

static int save(struct meta *m, const char id[BOOT_ID_LEN])
{
	BATCH_SCOPE(b);

	batch_put_key(&b, KEY_SYSTEM(BOOT_NOTE_KEY), id, BOOT_ID_LEN);
	return meta_commit(m, &b, true);
}

int boot_note_opened(struct meta *m)
{
	char now[BOOT_ID_LEN];
	int r = boot_id(now);

	return r < 0 ? r : save(m, now);
}

int boot_note_closed(struct meta *m)
{
	BATCH_SCOPE(b);

	batch_del_key(&b, KEY_SYSTEM(BOOT_NOTE_KEY));
	return meta_commit(m, &b, true);
}

int boot_note_lost(struct meta *m)
{
	return boot_note_load(m) == BOOT_NOTE_REPAIRED ? 0 : save(m, lost);
}

int boot_note_repaired(struct meta *m)
{
	const struct fs_view view = meta_view(m);
	BATCH_SCOPE(b);
	int r = store_repair_doubt_maps(&view, &b);

	store_repair_put_exact(&b, false);
	batch_del_key(&b, KEY_REPAIR_DROPPED_NOTHING);
	if (!r)
		r = meta_commit(m, &b, false);
	return r < 0 ? r : save(m, repaired);
}
