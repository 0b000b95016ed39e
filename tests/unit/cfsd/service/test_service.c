/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The file service as its clients and the cluster see it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "cfsd/disk/witness.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/volume.h"
#include "fs/kv/meta_key.h"
#include "tests/lib/service_world.h"

/* Stands before libc's for the whole program: the date can be put forward without touching the machine's. */
static time_t days_ahead;

int clock_gettime(clockid_t clock, struct timespec *ts)
{
	int r = (int)syscall(SYS_clock_gettime, clock, ts);

	if (clock == CLOCK_REALTIME)
		ts->tv_sec += days_ahead * 24 * 3600;
	return r;
}

static const struct volume *server_of(struct world *w)
{
	return volume_find(w->nodes[w->config.fs[0].server].svc, FS);
}

static void cr_all_answered(struct world *w)
{
	const struct volume *v = server_of(w);

	cr_assert_eq(v->serving->committed, store_position(v->store).lsn);
	cr_assert_eq(v->nr_requests, 0);
}

Test(service, one_node_serves)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	struct msg_lookup_rep l;
	uint64_t ino, off;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "hello ", &off), 0);
	cr_assert_eq(off, 0);
	cr_assert_eq(append_at(c, next(c), ino, "world", &off), 0);
	cr_assert_eq(off, 6);
	cr_assert_str_eq(content(c, ino), "hello world");
	cr_assert_eq(fsync_ino(c, ino), 0);
	cr_assert_eq(lookup(c, "a", &l), 0);
	cr_assert_eq(l.attr.size, 11);
	cr_assert(l.tokens & TOKEN_ATTR);
	cr_assert(l.dir_tokens & TOKEN_NAMES);
	cr_assert_eq(create_at(c, next(c), "a", NULL), -EEXIST);
	cr_assert_eq(sessions_count(server_of(w)->serving->sessions), 1);
	cr_all_answered(w);
	world_free(w);
}

Test(service, resent_change_happens_once)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	uint64_t ino, again, seq, off;

	seq = next(c);
	cr_assert_eq(create_at(c, seq, "a", &ino), 0);
	cr_assert_eq(create_at(c, seq, "a", &again), 0, "exclusive, and yet the same answer");
	cr_assert_eq(ino, again);
	seq = next(c);
	cr_assert_eq(append_at(c, seq, ino, "x", &off), 0);
	cr_assert_eq(append_at(c, seq, ino, "x", &off), 0);
	cr_assert_eq(off, 0);
	cr_assert_str_eq(content(c, ino), "x");
	cr_assert_eq(append_at(c, seq - 1, ino, "x", &off), -EINVAL);
	world_free(w);
}

Test(service, requests_without_a_session_or_server_are_sent_elsewhere)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	struct msg_lookup_rep l;

	c->session = 101;
	cr_assert_eq(lookup(c, "a", &l), -EREMCHG, "no such session");
	c->session = 100;
	cr_assert_eq(lookup(c, "a", &l), 0);
	c->epoch += 5;
	cr_assert_eq(lookup(c, "a", &l), -EREMCHG, "an epoch to come");
	c->epoch -= 5;
	w->nodes[1].leased = false;
	cr_assert_eq(lookup(c, "a", &l), -EREMCHG, "no lease");
	w->nodes[1].leased = true;
	cr_assert_eq(lookup(c, "a", &l), 0, "the session is still there");
	world_free(w);
}

Test(service, failover_keeps_everything_and_repeats_nothing)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	uint64_t ino, off, again, seq;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "one ", NULL), 0);
	seq = next(c);
	cr_assert_eq(append_at(c, seq, ino, "two ", &off), 0);
	fail_over(w);
	cr_assert_neq(w->config.fs[0].server, 1);
	client_open(c, &ino, 1);
	cr_assert_eq(append_at(c, seq, ino, "two ", &again), 0, "the client has not heard: it asks again");
	cr_assert_eq(again, off);
	cr_assert_str_eq(content(c, ino), "one two ");
	cr_assert_eq(append_at(c, next(c), ino, "three", &off), 0);
	cr_assert_str_eq(content(c, ino), "one two three");
	/* And once more, down to the last. */
	fail_over(w);
	client_open(c, &ino, 1);
	cr_assert_str_eq(content(c, ino), "one two three");
	cr_assert_eq(append_at(c, next(c), ino, "!", &off), 0);
	cr_all_answered(w);
	world_free(w);
}

Test(service, servers_need_not_agree_about_the_date)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t ino, kept, again, seq, start;

	cr_assert_eq(create_at(c, next(c), "unlinked", &kept), 0);
	cr_assert_eq(append_at(c, next(c), kept, "still open", NULL), 0);
	cr_assert_eq(unlink_name(c, "unlinked"), 0);
	seq = next(c);
	cr_assert_eq(create_at(c, seq, "a", &ino), 0);
	days_ahead = 2;
	fail_over(w);
	/* Long enough for the new server to look through what nobody holds. */
	start = uv_now(&w->loop);
	UNTIL(w, uv_now(&w->loop) > start + 100);
	client_open(c, &kept, 1);
	cr_expect_eq(create_at(c, seq, "a", &again), 0, "sent again: it has happened already");
	cr_expect_eq(again, ino);
	cr_expect_str_eq(content(c, kept), "still open");
	world_free(w);
}

static int absence_of(struct world *w, uint64_t session)
{
	struct meta *m = store_meta(w->nodes[w->config.fs[0].server].store);
	struct meta_key k;
	void *val;
	size_t len;
	int r;

	k = *KEY_SESSION(session);
	r = m->ops->get(m, k.b, k.len, &val, &len);
	if (r < 0)
		return r;
	cr_assert_eq(len, 4);
	r = (int)get_le32(val);
	free(val);
	return r;
}

Test(service, session_of_a_client_that_stays_away_is_forgotten)
{
	struct world *w = world_new(2, 1);
	struct client *away, *here;
	uint64_t seq, ino;

	w->round_ms = 50;
	node_up(w, 1);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	here = client_new(w, 100);
	away = client_new(w, 101);
	seq = next(away);
	cr_assert_eq(create_at(away, seq, "a", &ino), 0);
	rpc_conn_close(away->conn);
	away->conn = NULL;
	UNTIL(w, absence_of(w, 101) == 2);
	/* Back in time: it counts from the beginning again. */
	client_open(away, &ino, 1);
	cr_assert_eq(absence_of(w, 101), 0);
	cr_assert_eq(create_at(away, seq, "a", &ino), 0, "answered from its record");
	rpc_conn_close(away->conn);
	away->conn = NULL;
	UNTIL(w, absence_of(w, 101) == 3);
	/* The next server goes on counting. */
	fail_over(w);
	client_open(here, NULL, 0);
	cr_assert_geq(absence_of(w, 101), 2, "but for the last round, perhaps");
	UNTIL(w, absence_of(w, 101) == -ENOENT);
	cr_assert_eq(absence_of(w, 100), 0, "who is here stays");
	client_open(away, NULL, 0);
	cr_assert_eq(create_at(away, seq, "a", &ino), 0, "its replies have stayed");
	world_free(w);
}

Test(service, forgotten_session_does_not_repeat_an_append)
{
	struct world *w = world_new(2, 1);
	struct client *c;
	uint64_t seq, ino, off;

	w->round_ms = 50;
	node_up(w, 1);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	c = client_new(w, 100);
	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	seq = next(c);
	cr_assert_eq(append_at(c, seq, ino, "once ", NULL), 0);
	rpc_conn_close(c->conn);
	c->conn = NULL;
	UNTIL(w, absence_of(w, 100) == -ENOENT);
	client_new(w, 101); /* Its record commits the one before. */
	fail_over(w);
	client_open(c, &ino, 1);
	cr_assert_eq(append_at(c, seq, ino, "once ", &off), 0);
	cr_assert_eq(off, 0);
	cr_assert_eq(append_at(c, next(c), ino, "more", NULL), 0);
	cr_assert_str_eq(content(c, ino), "once more");
	world_free(w);
}

Test(service, standby_that_dies_is_dropped_and_comes_back)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	node_down(w, 3);
	cr_assert_eq(append_at(c, next(c), ino, "while away", NULL), 0, "answered once it is dropped");
	cr_assert_eq(nr_in_sync(w), 2);
	cr_assert_eq(fsync_ino(c, ino), 0);
	node_up(w, 3);
	UNTIL(w, nr_in_sync(w) == 3);
	UNTIL(w, w->nodes[3].pos.lsn == w->nodes[1].pos.lsn);
	/* It has really everything. */
	fail_over(w);
	node_down(w, w->config.fs[0].server == 2 ? 2 : 3);
	fail_over(w);
	client_open(c, NULL, 0);
	cr_assert_str_eq(content(c, ino), "while away");
	world_free(w);
}

static void swallow(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct rpc_req **kept = ctx;

	(void)conn;
	(void)msg;
	if (*kept)
		rpc_reply(*kept, -ECANCELED, NULL);
	*kept = rq;
}

Test(service, fsync_waits_for_a_slow_standby_and_not_for_a_silent_one)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	struct rpc_req *sync = NULL, *ping = NULL;
	struct call fsync = { 0 };
	uint64_t ino, start;
	struct msg_fsync_req req;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	UNTIL(w, w->nodes[3].pos.lsn == w->nodes[1].pos.lsn);
	rpc_handle(w->nodes[3].rpc, MSG_repl_sync, swallow, &sync);
	req = (struct msg_fsync_req){ .h = hdr(c, 0, 0), .ino = ino };
	cr_assert_eq(rpc_call(c->conn, MSG_fsync, &req, 0, call_done, &fsync), 0);
	start = uv_now(&w->loop);
	UNTIL(w, uv_now(&w->loop) > start + 1500);
	cr_assert(!fsync.done && nr_in_sync(w) == 3, "its disk takes long, but it answers");
	rpc_handle(w->nodes[3].rpc, MSG_ping, swallow, &ping);
	start = uv_now(&w->loop);
	UNTIL(w, uv_now(&w->loop) > start + 1500);
	cr_assert(!fsync.done && nr_in_sync(w) == 3, "nor does that, but its machine is there");
	w->config.nodes[2].state = NODE_DOWN;
	set_in_sync(w, (uint32_t[]){ 1, 2, 3 }, 3, 1);
	UNTIL(w, fsync.done);
	cr_assert_eq(fsync.status, 0);
	cr_assert_eq(nr_in_sync(w), 2, "the cluster takes it for dead");
	rpc_reply(sync, -ECANCELED, NULL);
	rpc_reply(ping, -ECANCELED, NULL);
	world_free(w);
}

static int fail_sync(struct data *d, uint64_t ino)
{
	(void)d;
	(void)ino;
	return -EIO;
}

static void break_sync(struct node *n)
{
	struct data *d = store_data(n->store);

	n->good_disk = d->ops;
	n->bad_disk = *d->ops;
	n->bad_disk.sync = fail_sync;
	d->ops = &n->bad_disk;
}

Test(service, standby_that_cannot_sync_is_no_copy_any_more)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	struct node *n = &w->nodes[2];
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "text", NULL), 0);
	break_sync(n);
	cr_assert_eq(fsync_ino(c, ino), 0);
	cr_assert_eq(nr_in_sync(w), 1);
	for (int i = 0; i < 50; i++)
		turn(w);
	cr_assert_eq(nr_in_sync(w), 1, "a second sync would not find what the first one lost");
	cr_assert_eq(n->pos.lsn, 0);
	world_free(w);
}

Test(service, server_that_cannot_sync_hands_over_and_copies)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "text", NULL), 0);
	break_sync(&w->nodes[1]);
	cr_assert_eq(fsync_ino(c, ino), -EREMCHG, "ask there");
	UNTIL(w, w->config.fs[0].server != 1);
	client_open(c, &ino, 1);
	cr_assert_eq(fsync_ino(c, ino), 0, "the application sees nothing of it");
	cr_assert_str_eq(content(c, ino), "text");
	UNTIL(w, nr_in_sync(w) == 3 && w->nodes[1].said.copy == LEASE_COPY_WHOLE);
	world_free(w);
}

Test(service, last_copy_that_cannot_sync_serves_and_promises_nothing)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	struct wire_logpos loss = c->loss;
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	break_sync(&w->nodes[1]);
	cr_assert_eq(fsync_ino(c, ino), -EIO);
	store_data(w->nodes[1].store)->ops = w->nodes[1].good_disk;
	cr_assert_eq(fsync_ino(c, ino), -EIO, "a second sync would not find what the first one lost");
	cr_assert_eq(append_at(c, next(c), ino, "text", NULL), 0);
	cr_assert_str_eq(content(c, ino), "text");
	/* Another one has a copy: it serves, and is told apart by the loss. */
	w->config.fs[0].nr_members = 2;
	node_up(w, 2);
	UNTIL(w, w->config.fs[0].server == 2);
	client_open(c, &ino, 1);
	cr_assert_str_eq(content(c, ino), "text");
	cr_assert_eq(fsync_ino(c, ino), 0);
	cr_assert_neq(c->loss.lsn, loss.lsn);
	world_free(w);
}

/* ---- loss of power ---- */

/* What is on the disk of a node that is down says that another boot had it open. */
static void lose_power(struct world *w, uint32_t id)
{
	struct store *s = NULL;

	UNTIL(w, s || store_open_disk(w->nodes[id].dir, &s) == 0); /* a sync may still have it */
	cr_assert_eq(copy_state_note_lost(s), 0);
	store_close(s);
}

Test(service, all_lose_power_and_the_chosen_one_goes_on)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	uint64_t ino, again, off, epoch;
	struct wire_logpos loss = c->loss;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "synced", NULL), 0);
	cr_assert_eq(fsync_ino(c, ino), 0);
	for (uint32_t id = 1; id <= NODES; id++)
		node_down(w, id);
	for (uint32_t id = 1; id <= NODES; id++) {
		lose_power(w, id);
		node_up(w, id);
	}
	for (uint32_t id = 1; id <= NODES; id++)
		UNTIL(w, w->nodes[id].said.copy == LEASE_COPY_SURVIVED && w->nodes[id].said.at == w->config.fs[0].epoch);
	client_connect(c);
	cr_assert_eq(lookup(c, "a", &(struct msg_lookup_rep){ 0 }), -EREMCHG, "nobody is sure to have everything");
	/* The leader chooses. */
	epoch = w->config.fs[0].epoch;
	set_in_sync(w, (uint32_t[]){ 2 }, 1, 2);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_WHOLE);
	client_open(c, &ino, 1);
	cr_assert(c->loss.epoch > epoch && c->loss.epoch != loss.epoch, "clients are told");
	cr_assert_str_eq(content(c, ino), "synced");
	cr_assert_eq(append_at(c, next(c), ino, " and more", &off), 0);
	cr_assert_eq(create_at(c, next(c), "b", &again), 0);
	cr_assert_gt(again, ino + 1000000, "numbers of what is lost are not given out again");
	UNTIL(w, nr_in_sync(w) == 3);
	fail_over(w);
	client_open(c, &ino, 1);
	cr_assert_str_eq(content(c, ino), "synced and more");
	world_free(w);
}

/*
 * Node 1 serves, and lacks the last synced change if it GOES_BACK. The others have lost power.
 * WITH_MEMORY: its witness has gone back with it, and the others have a note of that change's commit.
 */
static bool is_loss_recorded(bool goes_back, bool with_memory)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	char copy[256], witness[64];
	json_t *loss;
	uint64_t ino;
	bool is_recorded;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(fsync_ino(c, ino), 0);
	snprintf(copy, sizeof(copy), "cp -a %s %s.old", w->nodes[1].dir, w->nodes[1].dir);
	cr_assert_eq(system(copy), 0);
	cr_assert_eq(append_at(c, next(c), ino, "synced", NULL), 0);
	cr_assert_eq(fsync_ino(c, ino), 0);
	if (with_memory) {
		const struct volume *v = volume_find(w->nodes[1].svc, FS);

		UNTIL(w, !v->rollback.sync_at_ms && !v->queues[WAIT_DISKS]);
		snprintf(witness, sizeof(witness), "%s/witness", w->dir);
		w->nodes[1].witness = witness;
	}
	for (uint32_t id = 1; id <= NODES; id++)
		node_down(w, id);
	if (goes_back)
		strcat(w->nodes[1].dir, ".old");
	set_in_sync(w, (uint32_t[]){ 1 }, 1, 1);
	node_up(w, 1);
	UNTIL(w, volume_find(w->nodes[1].svc, FS) && volume_find(w->nodes[1].svc, FS)->serves);
	witness_note_replicating(store_witness(w->nodes[1].store));
	cr_assert_eq(witness_is_continuous(store_witness(w->nodes[1].store)), with_memory);
	for (uint32_t id = 2; id <= NODES; id++) {
		lose_power(w, id);
		node_up(w, id);
	}
	UNTIL(w, nr_in_sync(w) == 3);
	loss = data_loss_json(volume_find(w->nodes[1].svc, FS));
	is_recorded = json_is_object(loss);
	json_decref(loss);
	world_free(w);
	return is_recorded;
}

/* As after a snapshot that is restored within one boot, which looks intact. */
Test(service, a_server_that_lacks_what_both_survivors_have_records_a_loss)
{
	cr_assert(is_loss_recorded(true, false));
	cr_assert_not(is_loss_recorded(false, false));
}

Test(service, a_server_that_was_resumed_with_its_memory_records_a_loss)
{
	cr_assert(is_loss_recorded(true, true));
	cr_assert_not(is_loss_recorded(false, true));
}

/* By that note the leader finds a replica that was resumed from a snapshot with its memory. */
Test(service, the_commit_of_the_last_fsync_is_noted_and_synced)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	struct volume *v = volume_find(w->nodes[1].svc, FS);
	uint64_t ino, lsn;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	for (int i = 0; i < 100 && !v->rollback.sync_at_ms; i++) {
		cr_assert_eq(append_at(c, next(c), ino, "x", NULL), 0);
		cr_assert_eq(fsync_ino(c, ino), 0);
	}
	lsn = v->serving->committed;
	UNTIL(w, v->queues[WAIT_DISKS]);
	cr_assert_geq(v->rollback.noted.lsn, lsn);
	UNTIL(w, !v->queues[WAIT_DISKS]);
	cr_assert_eq(v->rollback.sync_at_ms, 0, "an idle filesystem must not go on syncing");
	world_free(w);
}

Test(service, one_that_loses_power_copies_everything)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "text", NULL), 0);
	node_down(w, 3);
	lose_power(w, 3);
	node_up(w, 3);
	UNTIL(w, nr_in_sync(w) == 3 && w->nodes[3].said.copy == LEASE_COPY_WHOLE);
	cr_assert_str_eq(content(c, ino), "text");
	world_free(w);
}

Test(service, nothing_is_answered_before_the_configuration_changed)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	struct msg_create_req req = { .h = hdr(c, 0, 1), .parent = 1, .entry = "a", .mode = 0100644 };
	struct msg_lookup_req look = { .h = hdr(c, 0, 0), .parent = 1, .entry = "a" };
	struct call change = { 0 }, read = { 0 };
	uint64_t until;

	w->hold_changes = true;
	node_down(w, 2);
	cr_assert_eq(rpc_call(c->conn, MSG_create, &req, 50000, call_done, &change), 0);
	cr_assert_eq(rpc_call(c->conn, MSG_lookup, &look, 50000, call_done, &read), 0);
	until = uv_now(&w->loop) + 700;
	while (uv_now(&w->loop) < until)
		turn(w);
	cr_assert_not(change.done, "the dead member is still recorded in sync");
	cr_assert_not(read.done, "nor may anybody see it");
	w->hold_changes = false;
	UNTIL(w, change.done && read.done);
	cr_assert_eq(change.status, 0);
	cr_assert_eq(read.status, 0);
	world_free(w);
}

Test(service, what_is_not_committed_is_not_copied)
{
	struct world *w = world_new(3, 1);
	struct call change = { 0 };
	struct msg_create_req req = { .parent = 1, .entry = "a", .mode = 0100644 };
	struct client *c;

	node_up(w, 1);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	c = client_new(w, 100);
	w->hold_changes = true;
	node_down(w, 2);
	req.h = hdr(c, 0, 1);
	cr_assert_eq(rpc_call(c->conn, MSG_create, &req, 50000, call_done, &change), 0);
	node_up(w, 3);
	for (int i = 0; i < 50; i++)
		turn(w);
	cr_assert_not(change.done);
	cr_assert_eq(w->nodes[3].pos.lsn, 0, "waits for the change it would see");
	w->hold_changes = false;
	UNTIL(w, change.done && nr_in_sync(w) == 2);
	UNTIL(w, w->nodes[3].pos.lsn == w->nodes[1].pos.lsn);
	world_free(w);
}

Test(service, copy_under_load)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	uint64_t ino[200], off;
	char name[16], big[20001];
	struct msg_lookup_rep l;

	memset(big, 'b', 20000);
	big[20000] = 0;
	for (int i = 0; i < 200; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_eq(create_at(c, next(c), name, &ino[i]), 0);
		cr_assert_eq(append_at(c, next(c), ino[i], i % 10 ? name : big, NULL), 0);
	}
	w->config.fs[0].nr_members = 2;
	node_up(w, 2);
	/* Overwritten, removed and made while the copy is under way. */
	for (int i = 0; i < 200; i += 2) {
		snprintf(name, sizeof(name), "f%d", i);
		if (i % 4)
			cr_assert_eq(unlink_name(c, name), 0);
		else
			cr_assert_eq(append_at(c, next(c), ino[i], "+", &off), 0);
		cr_assert_eq(release(c, ino[i]), 0);
	}
	UNTIL(w, nr_in_sync(w) == 2);
	cr_assert_eq(append_at(c, next(c), ino[1], "+", NULL), 0);
	fail_over(w);
	client_open(c, NULL, 0);
	for (int i = 0; i < 200; i++) {
		char want[20010];

		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_eq(lookup(c, name, &l), 0);
		if (i % 4 == 2) {
			cr_assert_eq(l.attr.ino, 0, "%s was removed", name);
			continue;
		}
		cr_assert_eq(l.attr.ino, ino[i]);
		snprintf(want, sizeof(want), "%s%s", i % 10 ? name : big, i % 4 == 0 || i == 1 ? "+" : "");
		cr_assert_str_eq(content(c, ino[i]), want, "%s", name);
	}
	world_free(w);
}

/* Each file is copied and then changed: a member that fetches it later cannot make the copy by itself. */
Test(service, copy_under_copies)
{
	enum { FILES = 40 };
	static char big[50001];
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	const struct volume *v = server_of(w);
	uint64_t from[FILES], to[FILES];
	char name[16];

	memset(big, 'b', sizeof(big) - 1);
	for (int i = 0; i < 2 * FILES; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_eq(create_at(c, next(c), name, i % 2 ? &to[i / 2] : &from[i / 2]), 0);
		cr_assert_eq(append_at(c, next(c), i % 2 ? to[i / 2] : from[i / 2], i % 2 ? "old" : big, NULL), 0);
	}
	w->config.fs[0].nr_members = 2;
	node_up(w, 2);
	UNTIL(w, v->nr_followers && v->followers[0].copies);
	for (int i = FILES - 1; i >= 0; i--) {
		struct msg_copy_range_req copy = { .h = hdr(c, 0, next(c)), .from = from[i], .ino = to[i], .len = sizeof(big) };
		struct msg_write_req change = { .h = hdr(c, 0, next(c)), .ino = from[i], .off = 10000, .data = { "new", 3 } };
		struct msg_copy_range_rep rep;

		cr_assert_eq(call(c, MSG_copy_range, &copy, &rep, sizeof(rep)), 0);
		cr_assert_eq(rep.copied, sizeof(big) - 1);
		cr_assert_eq(call(c, MSG_write, &change, NULL, 0), 0);
	}
	UNTIL(w, nr_in_sync(w) == 2);
	fail_over(w);
	client_open(c, NULL, 0);
	for (int i = 0; i < FILES; i++) {
		cr_assert_str_eq(content(c, to[i]), big, "file %d", i);
		cr_assert(!strncmp(content(c, from[i]) + 10000, "newb", 4));
	}
	world_free(w);
}

Test(service, member_away_for_long_copies_what_changed)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	static char big[20001]; /* in a backing file */
	struct msg_setattr_req empty = { .valid = SETATTR_SIZE };
	struct msg_lookup_rep l;
	uint64_t ino, kept, large[2];
	char name[16];

	memset(big, 'b', sizeof(big) - 1);
	for (int i = 0; i < 2; i++) {
		snprintf(name, sizeof(name), "large%d", i);
		cr_assert_eq(create_at(c, next(c), name, &large[i]), 0);
		cr_assert_eq(append_at(c, next(c), large[i], big, NULL), 0);
	}
	cr_assert_eq(create_at(c, next(c), "kept", &kept), 0);
	cr_assert_eq(append_at(c, next(c), kept, "kept", NULL), 0);
	cr_assert_eq(create_at(c, next(c), "stale", &ino), 0);
	cr_assert_eq(release(c, ino), 0);
	node_down(w, 2);
	UNTIL(w, nr_in_sync(w) == 1);
	cr_assert_eq(unlink_name(c, "stale"), 0);
	/* One goes back inline, one moves out. */
	empty.h = hdr(c, 0, next(c));
	empty.ino = large[0];
	cr_assert_eq(call(c, MSG_setattr, &empty, &(struct msg_setattr_rep){ 0 }, sizeof(struct msg_setattr_rep)), 0);
	cr_assert_eq(append_at(c, next(c), kept, big, NULL), 0);
	/* More than the 64 records that are kept. */
	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "n%d", i);
		cr_assert_eq(create_at(c, next(c), name, &ino), 0);
	}
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	fail_over(w);
	client_open(c, NULL, 0);
	cr_assert_eq(lookup(c, "stale", &l), 0);
	cr_assert_eq(l.attr.ino, 0);
	cr_assert_eq(lookup(c, "n99", &l), 0);
	cr_assert_eq(l.attr.ino, ino);
	cr_assert_str_eq(content(c, large[0]), "");
	cr_assert_str_eq(content(c, large[1]), big);
	cr_assert(!strncmp(content(c, kept), "kept", 4));
	cr_assert_str_eq(content(c, kept) + 4, big);
	world_free(w);
}

Test(service, interrupted_copy_is_never_promoted)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	static const uint32_t two[] = { 2 };
	char name[16];
	uint64_t until;

	for (int i = 0; i < 300; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_eq(create_at(c, next(c), name, NULL), 0);
	}
	w->hold_changes = true;
	w->config.fs[0].nr_members = 2;
	node_up(w, 2);
	for (int i = 0; i < 6; i++)
		turn(w);
	node_down(w, 1);
	if (w->nodes[2].pos.lsn)
		cr_skip_test("the copy was too fast to be interrupted");
	set_in_sync(w, two, 1, 2);
	until = uv_now(&w->loop) + 200;
	while (uv_now(&w->loop) < until)
		turn(w);
	cr_assert_eq(w->nodes[2].pos.lsn, 0, "it reports nothing that could be promoted");
	client_connect(c);
	cr_assert_eq(lookup(c, "f0", &(struct msg_lookup_rep){ 0 }), -EREMCHG, "and serves nothing");
	world_free(w);
}

Test(service, unlinked_file_lives_while_open_also_after_failover)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100), *d = client_new(w, 101);
	struct msg_getattr_rep a;
	uint64_t ino, off;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, "still here", NULL), 0);
	cr_assert_eq(unlink_name(d, "a"), 0);
	cr_assert_str_eq(content(c, ino), "still here");
	fail_over(w);
	client_open(d, NULL, 0);
	cr_assert_eq(getattr(d, ino, &a), 0, "the other may still hold it");
	client_open(c, &ino, 1);
	cr_assert_eq(append_at(c, next(c), ino, "!", &off), 0);
	cr_assert_str_eq(content(c, ino), "still here!");
	cr_assert_eq(release(c, ino), 0);
	cr_assert_eq(getattr(d, ino, &a), 0, "the failover may have held up an open");
	UNTIL(w, getattr(c, ino, &a) == -ESTALE);
	world_free(w);
}

Test(service, removed_file_waits_for_a_lookup_from_before_the_failover)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100), *d = client_new(w, 101);
	struct msg_getattr_rep a;
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(release(c, ino), 0);
	cr_assert_eq(lookup(d, "a", &(struct msg_lookup_rep){ 0 }), 0);
	fail_over(w);
	client_open(c, NULL, 0);
	cr_assert_eq(unlink_name(c, "a"), 0);
	client_open(d, NULL, 0);
	cr_assert_eq(getattr(d, ino, &a), 0);
	UNTIL(w, getattr(d, ino, &a) == -ESTALE);
	world_free(w);
}

Test(service, orphan_of_a_client_that_never_came_back_goes)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100), *d = client_new(w, 101);
	struct msg_getattr_rep a;
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(unlink_name(d, "a"), 0);
	rpc_conn_close(c->conn);
	c->conn = NULL;
	fail_over(w);
	client_open(d, NULL, 0);
	UNTIL(w, getattr(d, ino, &a) == -ESTALE);
	world_free(w);
}

Test(service, full_standby_is_no_space_and_nothing_else)
{
	struct world *w = world_new(2, 1);
	static char block[65536];
	struct msg_lookup_rep seen;
	struct client *c, *other;
	uint64_t ino, off;
	int n = 0, r;

	w->nodes[2].capacity = 4 << 20;
	node_up(w, 1);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	c = client_new(w, 100);
	other = client_new(w, 200);
	memset(block, 'b', sizeof(block) - 1);
	cr_assert_eq(create_at(c, next(c), "big", &ino), 0);
	while ((r = append_at(c, next(c), ino, block, &off)) == 0 && n < 100)
		n++;
	cr_assert_eq(r, -ENOSPC);
	cr_assert_gt(n, 20, "most of it can be used");
	cr_assert_eq(nr_in_sync(w), 2, "nobody is to blame");
	cr_assert_eq(fsync_ino(c, ino), 0);
	cr_assert_eq(lookup(other, "big", &seen), 0, "it may be about to open it");
	cr_assert_eq(unlink_name(c, "big"), 0, "what frees space goes");
	cr_assert_eq(release(c, ino), 0);
	cr_assert_eq(create_at(c, next(c), "another", &ino), 0, "its room is there at once");
	cr_assert_eq(append_at(c, next(c), ino, block, NULL), 0);
	cr_assert_eq(nr_in_sync(w), 2);
	world_free(w);
}

/* 64 KiB at a time until MIB are there; a server that hands over is followed. */
static void write_mib(struct client *c, uint64_t ino, unsigned mib)
{
	static char block[65537];

	memset(block, 'b', sizeof(block) - 1);
	for (unsigned i = 0; i < 16 * mib; i++) {
		uint64_t seq = next(c);
		int r = append_at(c, seq, ino, block, NULL);

		if (r == -EREMCHG) {
			client_open(c, &ino, 1);
			r = append_at(c, seq, ino, block, NULL);
		}
		cr_assert_eq(r, 0, "after %u MiB: %s", i / 16, strerror(-r));
	}
}

static struct world *world_with_disks(unsigned mib1, unsigned mib2, unsigned mib3)
{
	const unsigned mib[] = { 0, mib1, mib2, mib3 };
	struct world *w = world_new(3, 1);

	for (uint32_t id = 1; id <= 3; id++) {
		w->nodes[id].capacity = (uint64_t)mib[id] << 20;
		node_up(w, id);
	}
	UNTIL(w, nr_in_sync(w) == 3);
	return w;
}

static uint64_t free_by_df(struct client *c)
{
	struct msg_statfs_req req = { .h = hdr(c, 0, 0) };
	struct msg_statfs_rep rep;

	cr_assert_eq(call(c, MSG_statfs, &req, &rep, sizeof(rep)), 0);
	return rep.bavail * rep.bsize;
}

Test(service, a_full_standby_makes_way_and_comes_back)
{
	struct world *w = world_with_disks(96, 96, 32);
	struct client *c = client_new(w, 100);
	uint64_t ino;

	cr_assert_leq(free_by_df(c), 32 << 20, "what fits everywhere");
	cr_assert_eq(create_at(c, next(c), "big", &ino), 0);
	write_mib(c, ino, 40);
	cr_assert_eq(nr_in_sync(w), 2);
	cr_assert_eq(w->config.fs[0].server, 1);
	cr_assert_gt(free_by_df(c), 48 << 20, "it does not count any more");
	UNTIL(w, w->nodes[3].said.full);
	cr_assert_not(w->nodes[2].said.full);
	cr_assert_eq(unlink_name(c, "big"), 0);
	cr_assert_eq(release(c, ino), 0);
	UNTIL(w, nr_in_sync(w) == 3);
	UNTIL(w, !w->nodes[3].said.full);
	world_free(w);
}

Test(service, a_full_server_hands_over)
{
	struct world *w = world_with_disks(32, 96, 96);
	struct client *c = client_new(w, 100);
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "big", &ino), 0);
	write_mib(c, ino, 40);
	cr_assert_eq(nr_in_sync(w), 2);
	cr_assert_neq(w->config.fs[0].server, 1);
	world_free(w);
}

Test(service, server_whose_copy_is_gone_serves_nothing)
{
	struct world *w = world_new(1, 1);
	struct client c = { .w = w, .session = 100 };
	uint64_t until;

	/* The first epoch makes a filesystem, a later one has one. */
	w->config.fs[0].epoch = 7;
	node_up(w, 1);
	until = uv_now(&w->loop) + 100;
	while (uv_now(&w->loop) < until)
		turn(w);
	cr_assert_eq(w->nodes[1].pos.lsn, 0);
	client_connect(&c);
	cr_assert_eq(lookup(&c, "a", &(struct msg_lookup_rep){ 0 }), -EREMCHG);
	rpc_conn_close(c.conn);
	world_free(w);
}
