/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What an fsync and a read wait for: round trips, records and flushes. */
#include <string.h>

#include "cfsd/store/intent_log.h"
#include "cfsd/volume/request.h"
#include "tests/lib/service_world.h"

enum { WARM_UP = 20, TRIES = 50 };

static struct world *w;
static struct client *c;
static struct volume *primary;
static uint64_t ino;

static void up(void)
{
	static char beyond_inline[5000];

	w = world_new(NODES, 1);
	w->config.level = LEVEL_NEWEST;
	rpc_set_level(w->client, LEVEL_NEWEST);
	for (uint32_t id = 1; id <= NODES; id++) {
		node_up(w, id);
		rpc_set_level(w->nodes[id].rpc, LEVEL_NEWEST);
	}
	UNTIL(w, nr_in_sync(w) == NODES);
	c = client_new(w, 100);
	primary = volume_find(w->nodes[1].svc, FS);
	memset(beyond_inline, 'x', sizeof(beyond_inline) - 1);
	cr_assert_eq(create_at(c, next(c), "log", &ino), 0);
	for (unsigned i = 0; i < WARM_UP; i++) {
		cr_assert_eq(append_at(c, next(c), ino, beyond_inline, NULL), 0);
		cr_assert_eq(fsync_ino(c, ino), 0);
	}
}

static void down(void)
{
	world_free(w);
}

TestSuite(costs, .init = up, .fini = down);

static void send_write(struct call *written)
{
	const struct msg_write_req req = {
		.h = hdr(c, 0, next(c)), .ino = ino, .flags = WRITE_ROOT, .data = { "new", 3 }
	};

	cr_assert_eq(rpc_call(c->conn, MSG_write, &req, 0, call_done, written), 0);
}

/* Sends both at once, as a mount does. True: the fsync began before the write was committed. */
static bool write_and_sync(void)
{
	const struct msg_fsync_req req = { .h = hdr(c, 0, 0), .ino = ino };
	struct call written = { 0 }, synced = { 0 };
	const struct request *r;
	bool overlaps;

	send_write(&written);
	cr_assert_eq(rpc_call(c->conn, MSG_fsync, &req, 0, call_done, &synced), 0);
	UNTIL(w, primary->queues[WAIT_DISKS]);
	r = primary->queues[WAIT_DISKS];
	/* The local sync holds a reference. */
	overlaps = r->refs > 1 && primary->queues[WAIT_COMMIT];
	UNTIL(w, written.done && synced.done);
	cr_assert(!written.status && !synced.status);
	return overlaps;
}

static struct intent_log *log_of(uint32_t node)
{
	return store_intent_log(w->nodes[node].store);
}

/* Once a second an fsync also writes a note, so one of several tries has to meet the figures. */
Test(costs, an_fsync_takes_one_round_to_the_backups_one_record_and_one_flush)
{
	for (unsigned i = 0; i < TRIES; i++) {
		uint64_t lsn = store_position(primary->store).lsn, ends[NODES + 1];
		bool is_cheap;

		for (uint32_t id = 1; id <= NODES; id++) {
			UNTIL(w, !volume_find(w->nodes[id].svc, FS)->nr_workers);
			ends[id] = log_of(id)->file.end;
		}
		is_cheap = write_and_sync() && store_position(primary->store).lsn == lsn + 1;
		for (uint32_t id = 1; id <= NODES; id++) {
			UNTIL(w, !volume_find(w->nodes[id].svc, FS)->nr_workers);
			is_cheap &= log_of(id)->file.end == ends[id] + INTENT_PAGE;
		}
		if (is_cheap)
			return;
	}
	cr_assert_fail("no fsync was that cheap");
}

/* Its stopped replica may have been backed up, and only a later note would show that. */
Test(costs, the_first_fsync_after_a_replica_has_returned_waits_for_the_commit)
{
	node_down(w, 3);
	UNTIL(w, nr_in_sync(w) == NODES - 1);
	cr_assert_eq(fsync_ino(c, ino), 0);
	node_up(w, 3);
	rpc_set_level(w->nodes[3].rpc, LEVEL_NEWEST);
	UNTIL(w, nr_in_sync(w) == NODES);
	cr_assert_not(write_and_sync());
}

static void note_order(void *was_first, int status, const void *rep)
{
	(void)rep;
	cr_assert_eq(status, 0);
	*(int *)was_first = primary->serving->committed < store_position(primary->store).lsn;
}

static bool read_overtakes_write(uint64_t read_ino)
{
	const struct msg_read_req req = { .h = hdr(c, 0, 0), .ino = read_ino, .len = 10 };
	struct call written = { 0 };
	int was_first = -1;

	send_write(&written);
	cr_assert_eq(rpc_call(c->conn, MSG_read, &req, 0, note_order, &was_first), 0);
	UNTIL(w, written.done && was_first >= 0);
	return was_first;
}

Test(costs, a_read_waits_only_for_changes_of_its_own_file)
{
	uint64_t other;

	cr_assert_eq(create_at(c, next(c), "table", &other), 0);
	cr_assert_eq(append_at(c, next(c), other, "rows", NULL), 0);
	cr_assert(read_overtakes_write(other));
	cr_assert_not(read_overtakes_write(ino));
}
