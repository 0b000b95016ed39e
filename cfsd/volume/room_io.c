/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Room over all copies: what the server may promise, and members that are full. One that is leaves the in-sync set when
 * others want to go on, as long as two are left in it; it comes back when a copy fits there again. With fewer left the
 * filesystem is as full as its fullest copy.
 */
#include "cfsd/volume/room_io.h"

#include <errno.h>

#include "cfsd/volume/handover.h"
#include "common/log.h"

enum { LOOK_MS = 500 };
/* Records on their way are added up only when room may be short. */
#define PLENTY ((uint64_t)1 << 30)

void room_io_measure(const struct volume *v, uint64_t *ret_total, uint64_t *ret_free)
{
	if (store_space(v->store, ret_total, ret_free) < 0)
		*ret_total = *ret_free = 0;
}

uint64_t room_io_free_here(const struct volume *v)
{
	uint64_t total, left;

	room_io_measure(v, &total, &left);
	return left;
}

static uint64_t on_the_way(const struct volume *v, uint64_t acked)
{
	uint64_t bytes = 0, lsn = store_position(v->store).lsn;
	const struct record *rec;

	for (; lsn > acked && (rec = repl_log_get(v->log, lsn)); lsn--)
		bytes += rec->batch_len + rec->extents_len;
	return bytes;
}

static uint64_t free_there(const struct volume *v, const struct follower *f)
{
	uint64_t busy = f->free > PLENTY ? 0 : on_the_way(v, f->acked);

	return f->free > busy ? f->free - busy : 0;
}

/* The fullest copy that a commit waits for, and what the next one has. */
struct fullest {
	uint32_t node;
	uint64_t free, others;
	uint64_t total; /* of its disk; 0: it is this node, or has not told */
};

static struct fullest find_fullest(const struct volume *v)
{
	struct fullest least = { v->svc->conf.self, room_io_free_here(v), UINT64_MAX, 0 };

	for (size_t i = 0; i < v->nr_followers; i++) {
		const struct follower *f = &v->followers[i];
		uint64_t theirs;

		if (!repl_waits_for(v->repl, f->node))
			continue;
		theirs = free_there(v, f);
		if (theirs < least.free)
			least = (struct fullest){ f->node, theirs, least.free, f->total };
		else if (theirs < least.others)
			least.others = theirs;
	}
	return least;
}

uint32_t room_io_fullest_node(const struct volume *v)
{
	return find_fullest(v).node;
}

int room_io_space(void *ctx, struct room_left *ret_left)
{
	const struct volume *v = ctx;
	struct fullest least;
	int r = store_space(v->store, &ret_left->total, &ret_left->here);

	if (r < 0)
		return r;
	least = find_fullest(v);
	ret_left->free = least.free < ret_left->here ? least.free : ret_left->here;
	ret_left->fullest_total = least.total;
	ret_left->others = repl_can_spare(v->repl, least.node) ? least.others : 0;
	return 0;
}

/* ---- who left ---- */

static struct left_full *find_left(struct volume *v, uint32_t node)
{
	for (size_t i = 0; i < v->nr_left_full; i++)
		if (v->left_full[i].node == node)
			return &v->left_full[i];
	return NULL;
}

uint32_t room_io_disk_of(struct volume *v, uint32_t node)
{
	const struct left_full *l = find_left(v, node);
	char dir[PATH_MAX];

	if (node == v->svc->conf.self)
		return volume_locate(v, dir);
	for (size_t i = 0; i < v->nr_followers; i++)
		if (v->followers[i].node == node)
			return l && v->followers[i].attach ? l->disk : v->followers[i].disk;
	return l ? l->disk : UINT32_MAX;
}

static void note_left(struct volume *v, uint32_t node)
{
	struct left_full *l = find_left(v, node);
	uint32_t disk = room_io_disk_of(v, node);

	if (!l && v->nr_left_full < CONFIG_MEMBERS_MAX)
		l = &v->left_full[v->nr_left_full++];
	if (l)
		*l = (struct left_full){ node, room_io_free_here(v), disk };
}

static void leave(struct volume *v, uint32_t node)
{
	log_warn("fs", "%s: the disk of %s is full: the filesystem continues without that replica. Free disk space on that node",
		 v->name, file_service_node(v->svc, node));
	note_left(v, node);
	volume_post(v, (struct repl_event){ .type = REPL_EV_FULL, .node = node });
}

int room_io_make_way(struct volume *v, uint64_t bytes)
{
	struct fullest least = find_fullest(v);
	int r;

	if (least.free >= bytes || least.others < bytes + ROOM_WORTH || !repl_can_spare(v->repl, least.node))
		return 0;
	if (least.node != v->svc->conf.self) {
		leave(v, least.node);
		return 1;
	}
	r = handover_begin(v, 0, true);
	if (r > 0)
		log_warn("fs", "%s: the disk of this node is full: another node takes over, without this replica. "
			 "Free disk space on this node", v->name);
	return r < 0 ? 0 : -EREMCHG;
}

bool room_io_fits(struct volume *v, uint32_t node, uint64_t their_free)
{
	struct left_full *l = find_left(v, node);
	uint64_t here = room_io_free_here(v), gained = l && here > l->here ? here - l->here : 0;

	if (!l && their_free < ROOM_LOW)
		note_left(v, node);
	/* What was freed here since it left is freed there, too, when it follows again. */
	if (their_free + gained < (l ? ROOM_WORTH : ROOM_LOW))
		return false;
	if (l)
		*l = v->left_full[--v->nr_left_full];
	return true;
}

void room_io_check_follower(struct volume *v, const struct follower *f)
{
	if (!repl_waits_for(v->repl, f->node) && free_there(v, f) < ROOM_LOW)
		leave(v, f->node);
}

static uint64_t free_lately(struct volume *v)
{
	uint64_t now = volume_now_ms(v);

	if (now >= v->looked_ms + LOOK_MS) {
		v->looked_ms = now;
		v->free = room_io_free_here(v);
	}
	return v->free;
}

bool room_io_is_full(struct volume *v)
{
	return free_lately(v) < ROOM_LOW;
}

bool room_io_has_news(struct volume *v)
{
	uint64_t told = v->following.told_free, here, apart;

	if (told == UINT64_MAX)
		return false;
	here = free_lately(v);
	apart = here > told ? here - told : told - here;
	return (here < PLENTY || told < PLENTY) && apart > ROOM_META && apart > told / 8;
}
