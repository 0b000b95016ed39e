/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Flipped bits in file data, between three file services: reads, scrubs and resyncs. */
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cfsd/replica/repair.h"
#include "cfsd/replica/sources.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/volume.h"
#include "common/log.h"
#include "common/file.h"
#include "tests/lib/service_world.h"
#include "wire/scrub.h"

enum { SIZE = 5 * CHUNK_SIZE + 100, AT = 100000, FAR = SIZE - 1 };

static struct world *w;
static struct client *c;
static uint8_t bytes[SIZE];
static uint64_t ino;

static void write_at(uint64_t off, size_t len)
{
	struct msg_write_req req = { .h = hdr(c, 0, next(c)),
				     .ino = ino,
				     .off = off,
				     .flags = WRITE_ROOT,
				     .data = { bytes + off, (uint32_t)len } };
	struct msg_write_rep rep;
	static uint32_t state = 1;

	for (size_t i = 0; i < len; i++) {
		state = state * 1103515245 + 12345;
		bytes[off + i] = (uint8_t)(state >> 16);
	}
	cr_assert_eq(call(c, MSG_write, &req, &rep, sizeof(rep)), 0);
}

static void set_up(size_t nr_replicas)
{
	w = world_of(nr_replicas);
	c = client_new(w, 100);
	cr_assert_eq(create_at(c, next(c), "file", &ino), 0);
	for (uint64_t off = 0; off < SIZE; off += CHUNK_SIZE)
		write_at(off, SIZE - off < CHUNK_SIZE ? SIZE - off : CHUNK_SIZE);
}

static void tear_down(void)
{
	world_free(w);
}

TestSuite(repair, .fini = tear_down);

static struct store *store_of(uint32_t node)
{
	return w->nodes[node].store;
}

static void flip(uint32_t node, uint64_t off)
{
	struct data *d = store_data(store_of(node));
	uint8_t byte;

	cr_assert_eq(d->ops->read(d, ino, &byte, 1, off), 1);
	byte ^= (uint8_t)(3 << node); /* after lost writes, a replica corrects one bit by itself */
	cr_assert_eq(d->ops->write(d, ino, &byte, 1, off), 0);
}

/* As if an older version had written the file. */
static void drop_checksums(uint32_t node)
{
	cr_assert_eq(checksums_delete_some(store_meta(store_of(node)), ino, 0, UINT64_MAX), 0);
}

/* Looks at the disk, and so does not start a repair. */
static bool is_intact(uint32_t node)
{
	static uint8_t buf[SIZE];

	return store_read(store_of(node), ino, buf, SIZE, 0) == SIZE && !memcmp(buf, bytes, SIZE);
}

static bool has_all_checksums(uint32_t node)
{
	static struct block_check checks[SIZE / BLOCK_SIZE + 1];
	static uint8_t buf[SIZE + BLOCK_SIZE];

	cr_assert_eq(store_read_blocks(store_of(node), ino, 0, blocks_of(SIZE), buf, checks), 0);
	for (size_t i = 0; i < blocks_of(SIZE); i++)
		if (checks[i].state != BLOCK_GOOD || checks[i].is_unconfirmed)
			return false;
	return true;
}

struct client_read {
	struct call call;
	uint64_t off;
};

static void read_done(void *ctx, int status, const void *msg)
{
	const struct msg_read_rep *rep = msg;
	struct client_read *rd = ctx;

	if (!status)
		cr_assert_arr_eq(rep->data.p, bytes + rd->off, rep->data.len);
	call_done(&rd->call, status ? status : (int)rep->data.len, NULL);
}

/* The number of bytes, which must be the right ones, or -errno. */
static int read_at(uint64_t off, uint32_t len)
{
	struct msg_read_req req = { .h = hdr(c, 0, 0), .ino = ino, .off = off, .len = len };
	struct client_read rd = { .off = off };

	cr_assert_eq(rpc_call(c->conn, MSG_read, &req, 50000, read_done, &rd), 0);
	UNTIL(w, rd.call.done);
	return rd.call.status;
}

Test(repair, a_read_gets_damaged_blocks_from_whichever_replica_has_them)
{
	uint64_t epoch;

	set_up(3);
	epoch = w->config.fs[0].epoch;
	flip(1, AT);
	flip(2, AT);
	flip(1, AT + BLOCK_SIZE);
	flip(3, AT + BLOCK_SIZE);
	flip(1, FAR);
	cr_assert_eq(read_at(0, CHUNK_SIZE), CHUNK_SIZE);
	cr_assert_eq(read_at(FAR, 1), 1);
	cr_assert(is_intact(1));
	cr_assert_eq(store_damage(store_of(1))->nr_repaired, 3);
	UNTIL(w, is_intact(2)); /* it has found its own damage when it was asked */
	cr_assert_eq(w->config.fs[0].epoch, epoch, "no replica has left");
}

Test(repair, a_block_that_no_replica_has_gives_eio_until_it_is_written)
{
	set_up(2);
	flip(1, AT);
	flip(2, AT);
	cr_assert_eq(read_at(AT, 1), -EIO);
	cr_assert_eq(read_at(AT + BLOCK_SIZE, 1), 1);
	write_at(AT - AT % BLOCK_SIZE, BLOCK_SIZE);
	cr_assert_eq(read_at(AT, 1), 1);
	UNTIL(w, !damage_nr_blocks(store_damage(store_of(1))));
}

Test(repair, a_partial_write_to_a_damaged_block_gets_it_repaired)
{
	set_up(3);
	flip(1, AT);
	flip(3, AT);
	write_at(AT + 10, 10);
	UNTIL(w, is_intact(1) && is_intact(3));
	cr_assert(has_all_checksums(1) && has_all_checksums(3));
}

/* As after a long time of failed attempts. */
static void postpone_repair(uint32_t node)
{
	uint8_t byte;

	cr_assert_eq(store_read_checked(store_of(node), ino, &byte, 1, AT), -EIO);
	store_damage(store_of(node))->chunks->attempts.next_ms = UINT64_MAX;
}

/* After a power loss, no other replica could repair a block that has lost its checksum. */
Test(repair, a_partial_write_waits_for_the_repair_of_known_damage)
{
	set_up(3);
	for (int i = 0; i < 5; i++) {
		flip(1, AT);
		postpone_repair(1);
		write_at(AT + 10, 10);
		cr_assert(is_intact(1) && has_all_checksums(1));
	}
}

Test(repair, a_replica_that_returns_is_asked_at_once)
{
	set_up(2);
	node_down(w, 2);
	UNTIL(w, nr_in_sync(w) == 1);
	flip(1, AT);
	postpone_repair(1);
	node_up(w, 2);
	UNTIL(w, is_intact(1));
}

/* Its attempts fail until the primary has accepted it. */
Test(repair, a_backup_that_returns_asks_at_once)
{
	set_up(2);
	node_down(w, 2);
	UNTIL(w, nr_in_sync(w) == 1);
	node_up(w, 2);
	UNTIL(w, store_of(2));
	flip(2, AT);
	postpone_repair(2);
	UNTIL(w, is_intact(2));
}

/* A block that is changed while damaged is at risk until its repair. */
Test(repair, new_damage_does_not_wait_for_the_next_tick)
{
	struct volume *v;
	uint8_t byte;

	set_up(2);
	v = volume_find(w->nodes[2].svc, FS);
	UNTIL(w, source_is_trusted(v) && !v->repairing.is_due);
	flip(2, AT);
	cr_assert_eq(store_read_checked(v->store, ino, &byte, 1, AT), -EIO);
	cr_assert(repair_step(v));
	UNTIL(w, is_intact(2));
}

/* Reads one byte from a backup, as a mount on that node does. Returns 0 or -errno. */
static int read_from_backup(uint32_t node, uint64_t off)
{
	struct client *local = client_new(w, 100 + w->nr_clients);
	const uint32_t server = w->config.fs[0].server;
	struct msg_read_replica_rep rep;
	struct inode in;

	w->config.fs[0].server = node;
	client_connect(local);
	w->config.fs[0].server = server;
	cr_assert_eq(inode_load(store_view(store_of(server)), ino, &in), 0);
	return call(local, MSG_read_replica,
		    &(struct msg_read_replica_req){ FS, ino, in.change, in.ctime, off, 1 }, &rep,
		    sizeof(rep));
}

/* A power loss can take a checksum that a scrub has assigned, while the primary keeps its own. */
Test(repair, a_backup_serves_no_block_without_a_checksum)
{
	set_up(2);
	cr_assert_eq(read_from_backup(2, AT), 0);
	drop_checksums(2);
	flip(2, AT);
	cr_assert_eq(read_from_backup(2, AT), -ENODATA);
	cr_assert_eq(read_at(AT, 1), 1);
}

Test(repair, bytes_without_a_checksum_must_match_ours)
{
	set_up(2);
	drop_checksums(2);
	flip(1, AT);
	flip(2, AT);
	flip(1, FAR);
	cr_assert_eq(read_at(AT, 1), -EIO);
	cr_assert_eq(read_at(FAR, 1), 1);
}

/* ---- scrubs ---- */

static json_t *state;

static void control_done(void *ctx, int status, const void *msg)
{
	const struct msg_scrub_control_rep *rep = msg;

	json_decref(state);
	state = status ? NULL : json_loadb(rep->state.p, rep->state.len, 0, NULL);
	call_done(ctx, status, NULL);
}

/* Is a scrub running afterwards? */
static bool control(enum scrub_action action, uint64_t value)
{
	struct msg_scrub_control_req req = { FS, c->epoch, (uint8_t)action, value };
	struct call call = { 0 };

	cr_assert_eq(rpc_call(c->conn, MSG_scrub_control, &req, 50000, control_done, &call), 0);
	UNTIL(w, call.done);
	cr_assert_eq(call.status, 0);
	return json_is_object(json_object_get(state, "running"));
}

static json_int_t last(const char *counter)
{
	json_t *value = json_object_get(json_object_get(state, "last"), counter);

	cr_assert(json_is_integer(value), "%s", counter);
	return json_integer_value(value);
}

static void scrub(void)
{
	control(SCRUB_START, 0);
	UNTIL(w, !control(SCRUB_QUERY, 0));
}

Test(repair, a_scrub_repairs_every_replica)
{
	set_up(3);
	flip(1, 0);
	flip(2, AT);
	flip(3, AT);
	flip(3, FAR);
	scrub();
	cr_assert(is_intact(1) && is_intact(2) && is_intact(3));
	cr_assert_eq(last("blocks_repaired"), 4);
	cr_assert_eq(last("bytes"), (json_int_t)blocks_of(SIZE) * BLOCK_SIZE);
	cr_assert_eq(last("blocks_unrepaired") + last("blocks_lost") + last("checksums_added"), 0);
	cr_assert_eq(last("metadata_differences") + last("incomplete_steps"), 0);
	scrub();
	cr_assert_eq(last("blocks_repaired"), 0);
}

Test(repair, a_scrub_gives_old_data_the_checksums_of_the_majority)
{
	set_up(3);
	for (uint32_t node = 1; node <= 3; node++)
		drop_checksums(node);
	flip(1, AT);
	scrub();
	cr_assert_eq(last("checksums_added"), (json_int_t)blocks_of(SIZE));
	cr_assert_eq(last("blocks_repaired"), 1);
	for (uint32_t node = 1; node <= 3; node++)
		cr_assert(is_intact(node) && has_all_checksums(node));
}

Test(repair, a_scrub_reports_what_it_cannot_put_right)
{
	BATCH_SCOPE(b);

	set_up(2);
	flip(1, FAR);
	flip(2, FAR);
	for (uint32_t node = 1; node <= 2; node++)
		cr_assert_eq(checksums_delete_some(store_meta(store_of(node)), ino, 0, CHUNK_SIZE),
			     0);
	flip(2, AT);
	batch_put_key(&b, KEY_XATTR(ino, "user.stray"), "1", 1);
	cr_assert_eq(meta_commit(store_meta(store_of(2)), &b, false), 0);
	scrub();
	cr_assert_eq(last("blocks_lost"), 1);
	cr_assert_eq(last("blocks_in_conflict"), 1);
	cr_assert_eq(last("metadata_differences"), 1);
	cr_assert_eq(json_integer_value(json_array_get(
			     json_object_get(json_object_get(state, "last"), "inodes"), 0)),
		     (json_int_t)ino);
	cr_assert_not(has_all_checksums(1));
}

Test(repair, a_scrub_reports_a_mismatch_that_lost_writes_could_explain)
{
	BATCH_SCOPE(b);

	set_up(1);
	flip(1, AT);
	cr_assert_eq(checksums_doubt(store_checksums(store_of(1)), &b), 0);
	scrub();
	cr_assert_eq(last("blocks_uncertain"), 1);
	cr_assert_eq(json_array_size(json_object_get(json_object_get(state, "last"), "inodes")), 1);
	cr_assert(has_all_checksums(1));
}

Test(repair, a_scrub_restores_a_backing_file_that_is_gone)
{
	char path[128];

	set_up(2);
	snprintf(path, sizeof(path), "%s/data/%02lx/%016lx", w->nodes[2].dir, ino & 0xff, ino);
	cr_assert_eq(unlink(path), 0, "the store still has it open");
	scrub();
	cr_assert_eq(access(path, F_OK), 0);
	cr_assert(is_intact(2));
	cr_assert_gt(last("blocks_repaired"), 0);
}

Test(repair, writes_during_a_scrub_are_no_damage)
{
	set_up(3);
	for (int i = 0; i < 5; i++) {
		control(SCRUB_START, 0);
		for (uint64_t off = 0; control(SCRUB_QUERY, 0); off = (off + 70001) % (SIZE - 9000))
			write_at(off, 9000);
		cr_assert_eq(last("blocks_repaired") + last("blocks_in_conflict") +
				     last("metadata_differences") + last("incomplete_steps"),
			     0);
	}
}

Test(repair, the_next_server_continues_a_scrub)
{
	set_up(3);
	flip(3, FAR);
	cr_assert(control(SCRUB_START, 1));
	fail_over(w);
	client_open(c, NULL, 0);
	cr_assert(control(SCRUB_QUERY, 0));
	UNTIL(w, nr_in_sync(w) == 2 && read_at(0, 1) == 1);
	scrub();
	cr_assert(is_intact(3));
	cr_assert_gt(last("incomplete_steps"), 0);
}

Test(repair, a_stopped_scrub_leaves_no_report)
{
	set_up(2);
	cr_assert(control(SCRUB_START, 1));
	cr_assert_not(control(SCRUB_STOP, 0));
	cr_assert(json_is_null(json_object_get(state, "last")));
}

/* ---- resyncs ---- */

/* Node 2 misses more records than the log holds. */
static void leave_behind(void)
{
	node_down(w, 2);
	UNTIL(w, nr_in_sync(w) == 1);
	for (int i = 0; i < 100; i++)
		write_at(AT, 10);
}

Test(repair, a_resync_keeps_the_blocks_that_are_equal)
{
	struct msg_setattr_req cut = { .ino = 0, .valid = SETATTR_SIZE, .size = SIZE - CHUNK_SIZE };
	struct msg_setattr_rep rep;

	set_up(2);
	/* A resync that fetched these would undo the first flip, or spread the second. */
	flip(2, 0);
	flip(1, CHUNK_SIZE);
	leave_behind();
	cut.h = hdr(c, 0, next(c));
	cut.ino = ino;
	cr_assert_eq(call(c, MSG_setattr, &cut, &rep, sizeof(rep)), 0);
	memset(bytes + cut.size, 0, CHUNK_SIZE);
	write_at(FAR, 1);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	flip(2, 0);
	cr_assert(is_intact(2));
	client_open(c, NULL, 0);
	cr_assert_eq(read_at(CHUNK_SIZE, 1), 1);
}

Test(repair, a_resync_passes_damage_on_as_damage)
{
	uint8_t byte;

	set_up(2);
	leave_behind();
	flip(1, AT);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	cr_assert_eq(store_read_checked(store_of(2), ino, &byte, 1, AT), -EIO);
	cr_assert_eq(store_read_checked(store_of(2), ino, &byte, 1, AT + BLOCK_SIZE), 1);
}

/* ---- lost writes ---- */

static void lose_power(uint32_t node)
{
	struct store *s = NULL;

	node_down(w, node);
	UNTIL(w,
	      s || store_open_disk(w->nodes[node].dir, &s) == 0); /* a worker may still have it */
	cr_assert_eq(copy_state_note_lost(s), 0);
	store_close(s);
}

static void rejoin(uint32_t node)
{
	size_t nr = nr_in_sync(w);

	node_up(w, node);
	UNTIL(w, nr_in_sync(w) > nr);
	client_open(c, NULL, 0);
}

static void reboot_node_2(void)
{
	lose_power(2);
	UNTIL(w, nr_in_sync(w) == 1);
	rejoin(2);
}

Test(repair, a_node_that_loses_power_keeps_the_only_good_block)
{
	set_up(2);
	flip(1, AT);
	flip(1, FAR);
	/* An append whose record is lost. */
	cr_assert_eq(
		store_data(store_of(2))->ops->write(store_data(store_of(2)), ino, "x", 1, SIZE), 0);
	reboot_node_2();
	cr_assert(is_intact(2) && has_all_checksums(2));
	cr_assert_eq(read_at(AT, 1), 1);
	cr_assert_eq(read_at(FAR, 1), 1);
}

Test(repair, it_keeps_a_block_whose_checksum_the_server_has_lost_too)
{
	set_up(2);
	lose_power(2);
	flip(1, AT);
	cr_assert_eq(checksums_put(store_checksums(store_of(1)), ino, AT / BLOCK_SIZE, 1,
				   &(uint64_t){ CHECKSUM_BAD }),
		     0);
	UNTIL(w, nr_in_sync(w) == 1);
	rejoin(2);
	cr_assert_eq(read_at(AT, 1), 1);
}

Test(repair, it_keeps_a_file_that_the_server_has_lost)
{
	set_up(2);
	cr_assert_eq(store_data(store_of(1))->ops->remove(store_data(store_of(1)), ino), 0);
	reboot_node_2();
	cr_assert(is_intact(2));
	cr_assert_eq(read_at(FAR, 1), 1);
}

Test(repair, it_trusts_neither_its_stamps_nor_its_checksums)
{
	struct data *d;
	uint64_t length = 1;

	set_up(2);
	d = store_data(store_of(2));
	flip(2, AT);
	cr_assert_eq(d->ops->truncate(d, ino, SIZE - CHUNK_SIZE), 0);
	cr_assert_eq(d->ops->write(d, ino + 1, "its inode is lost", 17, 0), 0);
	reboot_node_2();
	cr_assert(is_intact(2) && has_all_checksums(2));
	cr_assert_eq(data_length(store_data(store_of(2)), ino + 1, &length), 0);
	cr_assert_eq(length, 0);
}

Test(repair, an_interrupted_resync_goes_on_comparing)
{
	set_up(2);
	flip(1, AT);
	flip(2, FAR);
	lose_power(2);
	UNTIL(w, nr_in_sync(w) == 1);
	w->config.fs[0].rate = 1;
	node_up(w, 2);
	UNTIL(w, store_checksums(store_of(2))->generation);
	client_open(c, NULL, 0);
	write_at(AT + 10, 10);
	cr_assert(is_intact(1), "the write has waited for the block from the incomplete replica");
	node_down(w, 2);
	w->config.fs[0].rate = 0;
	rejoin(2);
	cr_assert(is_intact(2) && has_all_checksums(2));
}

static void lose_all_power(void)
{
	w->hold_changes = true;
	for (uint32_t node = 1; node <= w->config.fs[0].nr_members; node++)
		lose_power(node);
	w->hold_changes = false;
}

/* The others stay down. */
static void recover_node_1(void)
{
	node_up(w, 1);
	set_in_sync(w, (uint32_t[]){ 1 }, 1, 1);
	client_open(c, NULL, 0);
}

Test(repair, old_damage_does_not_spread_after_all_have_lost_power)
{
	set_up(3);
	flip(1, AT);
	flip(2, AT);
	flip(1, FAR);
	flip(3, FAR);
	lose_all_power();
	recover_node_1();
	node_up(w, 2);
	node_up(w, 3);
	UNTIL(w, nr_in_sync(w) == 3);
	for (uint32_t node = 1; node <= 3; node++)
		cr_assert(is_intact(node) && has_all_checksums(node));
}

Test(repair, known_damage_stays_damage_after_all_have_lost_power)
{
	set_up(2);
	flip(1, AT);
	flip(2, AT);
	cr_assert_eq(read_at(AT, 1), -EIO);
	write_at(AT + BLOCK_SIZE, 10);
	lose_all_power();
	recover_node_1();
	rejoin(2);
	cr_assert_eq(read_at(AT, 1), -EIO);
	write_at(AT - AT % BLOCK_SIZE, BLOCK_SIZE);
	cr_assert_eq(read_at(AT, 1), 1);
	cr_assert(has_all_checksums(1) && has_all_checksums(2));
}

Test(repair, reads_and_partial_writes_wait_for_the_decision)
{
	set_up(2);
	flip(1, AT);
	flip(1, FAR);
	lose_all_power();
	recover_node_1();
	w->config.fs[0].rate = 1; /* so the resync does not get to these blocks */
	node_up(w, 2);
	cr_assert_eq(read_at(FAR, 1), 1);
	write_at(AT + 10, 10);
	cr_assert(is_intact(1));
}

/* As a write whose record is lost: the byte is right, and its checksum is too old. */
static void write_below_store(uint32_t node)
{
	struct data *d = store_data(store_of(node));

	cr_assert_eq(d->ops->write(d, ino, bytes + AT, 1, AT), 0);
}

Test(repair, an_unsynced_block_from_another_replica_is_no_repair)
{
	set_up(2);
	flip(1, AT);
	lose_all_power();
	recover_node_1();
	rejoin(2);
	cr_assert(is_intact(1));
	cr_assert_eq(store_damage(store_of(1))->nr_unsynced, 1);
	cr_assert_eq(store_damage(store_of(1))->nr_repaired, 0);
}

Test(repair, bytes_stay_if_no_replica_matches_their_checksum)
{
	set_up(2);
	bytes[AT] ^= 3;
	write_below_store(1);
	write_below_store(2);
	lose_all_power();
	recover_node_1();
	rejoin(2);
	cr_assert_eq(read_at(AT, 1), 1);
	cr_assert(is_intact(2) && !has_all_checksums(1) && !has_all_checksums(2));
	scrub();
	cr_assert_eq(last("blocks_uncertain"), 1);
}

Test(repair, a_late_replica_does_not_take_back_what_was_served)
{
	set_up(2);
	bytes[AT] ^= 3;
	write_below_store(1);
	lose_all_power();
	recover_node_1();
	volume_find(w->nodes[1].svc, FS)->repairing.seen_ms[1] = 1; /* saves the wait for node 2 */
	cr_assert_eq(read_at(AT, 1), 1);
	lose_power(1);
	recover_node_1();
	rejoin(2);
	cr_assert(is_intact(1) && is_intact(2));
}

Test(repair, the_old_checksums_of_repaired_metadata_take_nothing_back)
{
	set_up(2);
	bytes[AT] ^= 3;
	write_below_store(1);
	lose_all_power();
	/* After a repair that an administrator has ordered, any key may be old. */
	cr_assert_eq(file_replace(w->nodes[1].dir, "repairing", "", 0, 0600), 0);
	w->config_nodes[1].use = NODE_GIVEN_UP;
	recover_node_1();
	lose_power(1);
	recover_node_1();
	rejoin(2);
	cr_assert(is_intact(1) && is_intact(2));
}
