/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/snapshot/full_disk.h"

#include <errno.h>
#include <string.h>

#include "cfsd/quota/peers.h"
#include "cfsd/snapshot/table_io.h"
#include "cfsd/volume/free.h"
#include "cfsd/volume/room_io.h"
#include "common/bytes.h"
#include "common/nsec.h"
#include "fs/objects/client.h"
#include "fs/snapshot/freed_space.h"
#include "fs/snapshot/schedule.h"
#include "wire/snapshot.h"

enum {
	NOTICED_MS = 2500, /* until the objects of a removed snapshot count as garbage */
	FREEING_MS = 10000, /* for the store to free one snapshot's data, before the next goes */
	WORTH_BYTES = 1 << 20,
	ANSWER_MS = 2000,
	ASK_AGAIN_MS = 200, /* while space is coming */
	GIVE_UP_MS = 3000, /* when none is, writes fail at once for so long */
	TOLD_S = 86400, /* The status tells of a removal for so long. */
};

#define KEY_LAST_REMOVAL KEY_SYSTEM("removed_for_space")

bool snapshot_is_freeing(const struct volume *v)
{
	const struct snapshot_service *s = &v->serving->snapshots;
	const uint64_t now = volume_now_ms(v);

	if (now < s->retry_at_ms)
		return false;
	if (snapshot_first_removed(s->table))
		return true;
	return s->removed_ms && now < s->removed_ms + FREEING_MS &&
	       (free_is_under_way(v) ||
		(v->serving->objects.has_maps && now < s->removed_ms + NOTICED_MS));
}

/* The oldest scheduled one, unless the snapshots from it on keep next to nothing. */
static const struct snapshot *first_to_go(const struct volume *v)
{
	const struct snapshot *oldest = snapshot_schedule_oldest(v->serving->snapshots.table);

	return oldest && freed_space_may_reach(store_view(v->store), oldest->id, WORTH_BYTES) ?
		       oldest :
		       NULL;
}

/* The note goes into the record of the removal. */
static int remove_for_space(struct volume *v, const struct snapshot *s)
{
	uint8_t val[sizeof(uint64_t) + sizeof(s->name)];
	const size_t len = strlen(s->name);
	int r;

	put_le64(val, nsec_now() / NSEC_PER_SEC);
	memcpy(val + sizeof(uint64_t), s->name, len);
	r = batch_put_key(&v->txn.meta, KEY_LAST_REMOVAL, val, sizeof(uint64_t) + len) ?:
		    table_io_remove(v, s, "the disk is full");
	txn_clear(&v->txn);
	return r;
}

json_t *snapshot_removal_json(const struct volume *v)
{
	VIEW_VALUE(val);

	if (view_get(store_view(v->store), KEY_LAST_REMOVAL, &val) < 0 ||
	    val.len <= sizeof(uint64_t) || nsec_now() / NSEC_PER_SEC - get_le64(val.p) >= TOLD_S)
		return NULL;
	return json_pack("{sI ss%}", "time", (json_int_t)get_le64(val.p), "name",
			 (const char *)val.p + sizeof(uint64_t), val.len - sizeof(uint64_t));
}

int snapshot_remove_oldest(struct volume *v)
{
	const struct snapshot_service *s = &v->serving->snapshots;
	const struct snapshot *oldest = first_to_go(v);

	if (snapshot_is_freeing(v))
		return 0;
	if (!oldest || volume_now_ms(v) < s->retry_at_ms)
		return -ENOENT;
	return remove_for_space(v, oldest);
}

/*
 * Spread data counts only when the data volumes are full as a whole. Otherwise the leader moves
 * volumes off the full node, and one full disk must not cost the snapshots of every filesystem.
 */
bool snapshot_may_free_disk(struct volume *v, uint32_t node, uint32_t disk)
{
	const struct config *c = v->svc->config;
	const struct config_fs *fs = config_fs_by_id(c, v->fs);

	if (!first_to_go(v))
		return false;
	if (room_io_disk_of(v, node) == disk)
		return true;
	if (!fs || !data_account_on_node(&v->serving->objects.usage.account, c, node))
		return false;
	object_client_refresh(v->svc->objects, fs, ASK_AGAIN_MS);
	return object_client_is_full(v->svc->objects, fs);
}

/* ---- the search among the filesystems ---- */

static struct space_search *search_of(const struct volume *v)
{
	return &v->serving->snapshots.search;
}

static bool ask(struct volume *v, uint32_t fs, enum snapshot_action action, struct errand e)
{
	const uint32_t node = room_io_fullest_node(v);
	const struct msg_snapshot_control_req req = {
		.action = (uint8_t)action,
		.name = "",
		.keep = { .n = 2, .v = { node, room_io_disk_of(v, node) } },
	};

	e.timeout_ms = ANSWER_MS;
	e.number = fs;
	if (peers_call(v, fs, MSG_snapshot_control, &req, e) < 0)
		return false;
	search_of(v)->nr_calls++;
	return true;
}

static void consider(struct space_search *s, uint32_t fs, const struct snapshot_table *table)
{
	const struct snapshot *oldest = snapshot_schedule_oldest(table);

	if (oldest && (!s->oldest_fs || oldest->time_s < s->oldest_s)) {
		s->oldest_fs = fs;
		s->oldest_s = oldest->time_s;
	}
}

static void end_search(struct volume *v, bool is_freeing)
{
	*search_of(v) = (struct space_search){
		.is_freeing = is_freeing,
		.next_ms = volume_now_ms(v) + (is_freeing ? ASK_AGAIN_MS : GIVE_UP_MS),
	};
}

static void on_removed(struct volume *v, const struct errand *e, int status, const void *rep)
{
	(void)e, (void)rep;
	end_search(v, !status);
}

static void remove_oldest_found(struct volume *v)
{
	struct space_search *s = search_of(v);

	if (v->serves && first_to_go(v))
		consider(s, v->fs, v->serving->snapshots.table);
	if (s->is_freeing || !s->oldest_fs || !v->serves)
		end_search(v, s->is_freeing);
	else if (!ask(v, s->oldest_fs, SNAPSHOT_REMOVE_OLDEST,
		      (struct errand){ .done = on_removed }))
		end_search(v, false);
}

static void on_table(struct volume *v, const struct errand *e, int status, const void *reply)
{
	const struct msg_snapshot_control_rep *rep = reply;
	struct space_search *s = search_of(v);
	struct snapshot_table table;

	/* What a removed snapshot had counts as being elsewhere before it is free. */
	s->is_freeing |= !status && rep->flags & SNAPSHOT_IS_FREEING;
	if (!status && !(rep->flags & SNAPSHOT_IS_ELSEWHERE) &&
	    !snapshot_table_decode(rep->table, &table))
		consider(s, (uint32_t)e->number, &table);
	if (!--s->nr_calls)
		remove_oldest_found(v);
}

static void begin_search(struct volume *v)
{
	const struct config *c = v->svc->config;
	const uint32_t node = room_io_fullest_node(v);

	*search_of(v) = (struct space_search){ 0 };
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (fs->id != v->fs && !fs->is_data &&
		    (config_fs_is_member(fs, node) || fs->spread == SPREAD_ON))
			ask(v, fs->id, SNAPSHOT_LIST, (struct errand){ .done = on_table });
}

/* A huge fallocate(2) says nothing of how full the disk is, and must not cost the snapshots. */
bool snapshot_makes_room(struct request *r, uint64_t bytes)
{
	struct volume *v = r->v;
	const struct space_search *s = search_of(v);

	if (bytes > (uint64_t)2 * CHANGE_BYTES_MAX || v->svc->config->level < SNAPSHOT_LEVEL)
		return false;
	/* The space may come free on other disks, and the mover then needs time to use it. */
	if (v->serving->objects.is_spreading &&
	    (snapshot_is_freeing(v) || (s->is_freeing && volume_now_ms(v) < s->next_ms)))
		r->no_room_ms = 0;
	if (s->nr_calls || snapshot_is_freeing(v))
		return true;
	if (volume_now_ms(v) >= s->next_ms)
		begin_search(v);
	return s->nr_calls || s->is_freeing || !snapshot_remove_oldest(v);
}
