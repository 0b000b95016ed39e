/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/table.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"

enum { TABLE_VERSION = 1 };

#define HEAD_FIELDS(F) F(u32, last_id) F(u8, last_slot) F(u8, mode) F(u32, base) F(u64, scheduled_s)
#define SNAPSHOT_FIELDS(F) \
	F(u32, id) \
	F(u8, state) F(u8, flags) F(u8, slot) F(u64, guid) F(u64, time_s) F(u64, next_ino)

#define PUT(type, field) wire_put_##type(w, &of->field);
#define GET(type, field) r = r < 0 ? r : wire_get_##type(rd, &of->field);

static void put_snapshot(struct wire_writer *w, const struct snapshot *of)
{
	const char *name = of->name;

	SNAPSHOT_FIELDS(PUT)
	wire_put_name(w, &name);
}

int snapshot_table_encode(const struct snapshot_table *t, struct wire_writer *w)
{
	const struct snapshot_table *of = t;

	wire_put_u8(w, &(uint8_t){ TABLE_VERSION });
	HEAD_FIELDS(PUT)
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		wire_put_u32(w, &t->keep[i]);
	for (size_t i = 0; i < t->nr; i++)
		put_snapshot(w, &t->all[i]);
	return w->err;
}

static int get_snapshot(struct wire_reader *rd, uint32_t after, struct snapshot *of)
{
	const char *name;
	int r = 0;

	SNAPSHOT_FIELDS(GET)
	if (r < 0 || wire_get_name(rd, &name) < 0 || !snapshot_name_is_valid(name) ||
	    of->id <= after || of->state > SNAPSHOT_REMOVED || !of->slot ||
	    of->slot > SNAPSHOTS_MAX)
		return -EBADMSG;
	snprintf(of->name, sizeof(of->name), "%s", name);
	return 0;
}

int snapshot_table_decode(struct wire_blob bytes, struct snapshot_table *ret_table)
{
	struct wire_reader reader = wire_reader_of(&bytes), *rd = &reader;
	struct snapshot_table *of = ret_table;
	uint8_t version;
	int r = wire_get_u8(rd, &version);

	if (!r && version != TABLE_VERSION)
		return -EPROTONOSUPPORT;
	of->nr = 0;
	HEAD_FIELDS(GET)
	for (size_t i = 0; !r && i < SNAPSHOT_PERIODS; i++)
		r = wire_get_u32(rd, &of->keep[i]);
	for (; !r && rd->p < rd->end; of->nr++) {
		if (of->nr == SNAPSHOTS_MAX)
			return -EBADMSG;
		r = get_snapshot(rd, of->nr ? of->all[of->nr - 1].id : 0, &of->all[of->nr]);
	}
	return r;
}

int snapshot_table_load(const struct fs_view *view, struct snapshot_table *ret_table)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_SNAPSHOTS, &val);

	if (r < 0)
		return r;
	return snapshot_table_decode((struct wire_blob){ val.p, (uint32_t)val.len }, ret_table);
}

int snapshot_table_put(const struct snapshot_table *t, struct batch *b)
{
	struct wire_writer w = { 0 };
	int r = snapshot_table_encode(t, &w);

	if (!r)
		r = batch_put_key(b, KEY_SNAPSHOTS, w.buf, w.len);
	wire_writer_release(&w);
	return r;
}

/* The lowest tag above AFTER that has an index row (versions.h), or 0. */
static uint32_t next_tag(const struct fs_view *view, uint32_t after)
{
	VIEW_SCAN(s, view, meta_key_add(KEY_KIND(META_VERSION_INDEX), after + 1, sizeof(after)),
		  VIEW_SAME_KIND);

	return view_next(&s) && s.at.klen > sizeof(after) ? get_be32((uint8_t *)s.at.key + 1) : 0;
}

static int by_id(const void *a, const void *b)
{
	return ((const struct snapshot *)a)->id < ((const struct snapshot *)b)->id ? -1 : 1;
}

/* The table itself may be lost or outdated. Versions that it does not know are freed. */
int snapshot_table_doubt(const struct fs_view *view, struct txn *txn)
{
	enum { IDS_SKIPPED = 1 << 16 };
	struct snapshot_table t = { 0 };
	int r = snapshot_table_load(view, &t);

	if (r == -EBADMSG)
		t = (struct snapshot_table){ 0 };
	else if (r < 0 && r != -ENOENT)
		return r;
	for (uint32_t tag = 0; t.nr < SNAPSHOTS_MAX && (tag = next_tag(view, tag));) {
		if (!snapshot_by_id(&t, tag))
			t.all[t.nr++] = (struct snapshot){
				.id = tag, .state = SNAPSHOT_REMOVED, .slot = 1, .name = "lost"
			};
		t.last_id = MAX(t.last_id, tag);
	}
	if (!t.last_id && r != -EBADMSG)
		return 0;
	t.last_id += IDS_SKIPPED;
	qsort(t.all, t.nr, sizeof(t.all[0]), by_id);
	for (size_t i = 0; i < t.nr; i++)
		t.all[i].flags |= SNAPSHOT_IN_DOUBT;
	return snapshot_table_put(&t, &txn->meta);
}

bool snapshot_table_has_any(const struct fs_view *view)
{
	struct snapshot_table t;

	return !snapshot_table_load(view, &t) && snapshot_newest(&t);
}

bool snapshot_name_is_valid(const char *name)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:@_+-";
	size_t len = strspn(name, allowed);

	return len && len <= SNAPSHOT_NAME_MAX && !name[len] && !strchr(".-", name[0]);
}

struct snapshot *snapshot_by_name(const struct snapshot_table *t, const char *name)
{
	for (size_t i = 0; t && i < t->nr; i++)
		if (t->all[i].state != SNAPSHOT_REMOVED && !strcmp(t->all[i].name, name))
			return (struct snapshot *)&t->all[i];
	return NULL;
}

struct snapshot *snapshot_before(const struct snapshot_table *t, uint32_t id)
{
	for (size_t i = t ? t->nr : 0; i-- > 0;)
		if (t->all[i].state != SNAPSHOT_REMOVED && t->all[i].id < id)
			return (struct snapshot *)&t->all[i];
	return NULL;
}

struct snapshot *snapshot_by_id(const struct snapshot_table *t, uint32_t id)
{
	for (size_t i = 0; t && i < t->nr; i++)
		if (t->all[i].id == id)
			return (struct snapshot *)&t->all[i];
	return NULL;
}

struct snapshot *snapshot_first_removed(const struct snapshot_table *t)
{
	for (size_t i = 0; t && i < t->nr; i++)
		if (t->all[i].state == SNAPSHOT_REMOVED)
			return (struct snapshot *)&t->all[i];
	return NULL;
}

static bool is_slot_taken(const struct snapshot_table *t, uint8_t slot)
{
	for (size_t i = 0; i < t->nr; i++)
		if (t->all[i].slot == slot)
			return true;
	return false;
}

/* Slots go round, so that a backup program rarely sees a number again for other contents. */
void snapshot_table_add(struct snapshot_table *t, struct snapshot s)
{
	assert(t->nr < SNAPSHOTS_MAX);
	do
		t->last_slot = t->last_slot % SNAPSHOTS_MAX + 1;
	while (is_slot_taken(t, t->last_slot));
	s.slot = t->last_slot;
	s.id = ++t->last_id;
	t->all[t->nr++] = s;
}

void snapshot_table_delete(struct snapshot_table *t, uint32_t id)
{
	struct snapshot *s = snapshot_by_id(t, id);

	t->nr--;
	memmove(s, s + 1, (size_t)(t->all + t->nr - s) * sizeof(*s));
}
