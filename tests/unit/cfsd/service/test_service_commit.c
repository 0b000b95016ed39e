/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a commit sets free commits in its turn, and nobody commits or answers without the lease. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/volume/commit.h"
#include "fs/kv/meta_key.h"
#include "tests/lib/service_world.h"

enum { FIRST = 100, SECOND = 200 };

/* ---- locks ---- */

static struct call asked[200];

static struct client *client_with_two_sessions(struct world *w)
{
	struct client *c = client_new(w, FIRST);
	struct msg_session_open_req req = { .fs = FS, .session = SECOND, .client = "second", .epoch = c->epoch };
	struct msg_session_open_rep rep;

	cr_assert_eq(call(c, MSG_session_open, &req, &rep, sizeof(rep)), 0);
	return c;
}

static void ask(struct client *c, uint64_t session, uint64_t ino, unsigned i)
{
	struct msg_lock_req req = { .h = hdr(c, 0, 0), .id = i + 1, .flags = LOCK_WAIT };

	req.h.session = session;
	req.lock = (struct wire_filelock){ .ino = ino, .session = session, .owner = 1, .kind = FILELOCK_WHOLE,
					   .type = FILELOCK_EXCLUSIVE, .end = FILELOCK_MAX_END };
	cr_assert_eq(rpc_call(c->conn, MSG_lock, &req, 0, call_done, &asked[i]), 0);
}

/*
 * The answer to the first waits for its commit, the second for a recall, which waits for that answer, and the first locks of
 * other files queue behind.
 */
static void ask_many(struct client *c, unsigned n)
{
	ask(c, FIRST, 10, 0);
	ask(c, SECOND, 10, 1);
	for (unsigned i = 2; i < n; i++)
		ask(c, SECOND, 1000 + i, i);
}

Test(service_commit, locks_that_a_commit_sets_free)
{
	struct world *w = world_of(2);
	struct client *c = client_with_two_sessions(w);

	ask_many(c, 200);
	for (unsigned i = 2; i < 200; i++) {
		UNTIL(w, asked[i].done);
		cr_assert_eq(asked[i].status, 0);
	}
	world_free(w);
}

static bool is_noted(struct node *n, uint64_t session, uint64_t ino)
{
	struct meta *m = store_meta(n->store);
	struct meta_key k;
	void *val;
	size_t len;
	int r;

	k = *KEY_LOCK(ino, session);
	r = m->ops->get(m, k.b, k.len, &val, &len);
	if (!r)
		free(val);
	return !r;
}

Test(service_commit, locks_when_the_lease_ends)
{
	struct world *w = world_of(2);
	struct client *c = client_with_two_sessions(w);
	const struct volume *v = volume_find(w->nodes[1].svc, FS);

	ask_many(c, 6);
	UNTIL(w, v->queues[WAIT_COMMIT] && v->queues[WAIT_LOCK]);
	w->nodes[1].leased = false;
	for (unsigned i = 0; i < 6; i++) {
		UNTIL(w, asked[i].done);
		cr_assert_eq(asked[i].status, -EREMCHG);
	}
	/* What was decided meanwhile is known to the next server all the same, before anybody hears of it. */
	w->nodes[1].leased = true;
	UNTIL(w, v->serves);
	ask(c, SECOND, 2000, 6);
	UNTIL(w, asked[6].done);
	cr_assert_eq(asked[6].status, 0);
	cr_assert(is_noted(&w->nodes[1], SECOND, 2000));
	cr_assert(is_noted(&w->nodes[1], SECOND, 1002));
	world_free(w);
}

/* ---- a disk that is slower than the lease is long ---- */

static struct node *slow;
static const struct meta_ops *disk;
static struct meta_ops slow_disk;

static int apply_slowly(struct meta *m, const void *buf, size_t len, bool sync)
{
	int r = disk->apply(m, buf, len, sync);

	if (slow)
		slow->leased = false;
	return r;
}

static void slow_down(struct node *n)
{
	struct meta *m = store_meta(n->store);

	slow = n;
	disk = m->ops;
	slow_disk = *disk;
	slow_disk.apply = apply_slowly;
	m->ops = &slow_disk;
}

static void speed_up(struct node *n)
{
	slow = NULL;
	store_meta(n->store)->ops = disk;
	n->leased = true;
}

static void ignore(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct rpc_req **kept = ctx;

	(void)conn;
	(void)msg;
	*kept = rq;
}

/* B's write waits for what A may cache. */
static struct rpc_req *write_that_waits(struct world *w, struct client *a, struct client *b, struct call *ret_call)
{
	static struct rpc_req *revoke;
	struct msg_write_req req = { .data = { "x", 1 } };
	struct msg_getattr_rep at;

	revoke = NULL;
	rpc_handle(w->client, MSG_revoke, ignore, &revoke);
	cr_assert_eq(create_at(a, next(a), "f", &req.ino), 0);
	cr_assert_eq(getattr(a, req.ino, &at), 0);
	cr_assert(at.tokens & TOKEN_ATTR);
	req.h = hdr(b, 0, next(b));
	cr_assert_eq(rpc_call(b->conn, MSG_write, &req, 0, call_done, ret_call), 0);
	UNTIL(w, revoke);
	return revoke;
}

Test(service_commit, umount_that_wakes_a_slow_write)
{
	struct world *w = world_of(1);
	struct client *a = client_new(w, FIRST), *b = client_new(w, SECOND);
	struct msg_session_close_req req = { .fs = FS, .session = FIRST, .epoch = a->epoch };
	struct call written = { 0 }, closed = { 0 };
	struct rpc_req *revoke = write_that_waits(w, a, b, &written);

	slow_down(&w->nodes[1]);
	cr_assert_eq(rpc_call(a->conn, MSG_session_close, &req, 0, call_done, &closed), 0);
	UNTIL(w, written.done && closed.done);
	cr_assert_eq(written.status, -EREMCHG);
	cr_assert_eq(closed.status, -EREMCHG);
	speed_up(&w->nodes[1]);
	rpc_reply(revoke, 0, NULL);
	client_open(b, NULL, 0);
	cr_assert_eq(create_at(b, next(b), "g", NULL), 0);
	world_free(w);
}

Test(service_commit, mount_that_comes_back_and_wakes_a_slow_write)
{
	struct world *w = world_of(1);
	struct client *a = client_new(w, FIRST), *b = client_new(w, SECOND);
	struct msg_session_open_req req = { .fs = FS, .session = FIRST, .client = "a", .epoch = a->epoch };
	struct call written = { 0 }, opened = { 0 };
	struct rpc_req *revoke = write_that_waits(w, a, b, &written);
	struct volume *v = volume_find(w->nodes[1].svc, FS);

	/* So that there is something to note when it comes. */
	txn_clear(&v->txn);
	cr_assert_eq(batch_del_key(&v->txn.meta, KEY_SESSION(FIRST)), 0);
	cr_assert_eq(commit_txn(v, 0), 0);
	slow_down(&w->nodes[1]);
	cr_assert_eq(rpc_call(a->conn, MSG_session_open, &req, 0, call_done, &opened), 0);
	UNTIL(w, written.done && opened.done);
	cr_assert_eq(written.status, -EREMCHG);
	cr_assert_eq(opened.status, -EREMCHG);
	speed_up(&w->nodes[1]);
	rpc_reply(revoke, 0, NULL);
	client_open(a, NULL, 0);
	cr_assert_eq(create_at(a, next(a), "g", NULL), 0);
	world_free(w);
}

/* ---- answers ---- */

Test(service_commit, fsync_that_outlasts_the_lease)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, FIRST);
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "f", &ino), 0);
	slow_down(&w->nodes[1]);
	cr_assert_eq(fsync_ino(c, ino), -EREMCHG, "by now another may serve");
	speed_up(&w->nodes[1]);
	client_open(c, &ino, 1);
	cr_assert_eq(fsync_ino(c, ino), 0);
	world_free(w);
}

Test(service_commit, change_that_outlasts_the_lease)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, FIRST);
	uint64_t ino, again, seq = next(c);

	slow_down(&w->nodes[1]);
	cr_assert_eq(create_at(c, seq, "f", &ino), -EREMCHG);
	speed_up(&w->nodes[1]);
	client_open(c, NULL, 0);
	cr_assert_eq(create_at(c, seq, "f", &ino), 0, "it has happened");
	cr_assert_eq(create_at(c, seq, "f", &again), 0);
	cr_assert_eq(ino, again);
	world_free(w);
}

/* ---- changes that come together ---- */

enum { TOGETHER = 16 };

static unsigned nr_writes;
static int write_error;

static bool has_dentry(const void *buf, size_t len)
{
	struct batch_item item;
	size_t pos = 0;

	while (batch_next(buf, len, &pos, &item) > 0)
		if (*(const char *)item.key == META_DENTRY)
			return true;
	return false;
}

/* Counts the writes with the test's changes. On a slow machine the server's timers add others. */
static int apply_counted(struct meta *m, const void *buf, size_t len, bool sync)
{
	nr_writes += has_dentry(buf, len);
	return write_error ? write_error : disk->apply(m, buf, len, sync);
}

static void watch_writes(struct world *w, struct node *n)
{
	/* After a resync a timer makes one write of its own, which is none of the test's changes. */
	UNTIL(w, !store_lacks_lengths(n->store));
	slow_down(n);
	slow_disk.apply = apply_counted;
}

static void create_together(struct client *c)
{
	for (uint32_t i = 0; i < TOGETHER; i++) {
		char name[] = { (char)('a' + i), 0 };
		struct msg_create_req req = { .h = hdr(c, i, 1), .parent = 1, .entry = name, .mode = S_IFREG | 0644 };

		cr_assert_eq(rpc_call(c->conn, MSG_create, &req, 0, call_done, &asked[i]), 0);
	}
}

Test(service_commit, changes_that_come_together_are_one_write_at_a_standby)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, FIRST);
	struct msg_lookup_rep found;

	watch_writes(w, &w->nodes[2]);
	create_together(c);
	UNTIL(w, asked[TOGETHER - 1].done);
	cr_assert_eq(nr_writes, 1);
	cr_assert_eq(store_position(w->nodes[2].store).lsn, store_position(w->nodes[1].store).lsn);
	fail_over(w);
	client_open(c, NULL, 0);
	for (unsigned i = 0; i < TOGETHER; i++) {
		cr_assert_eq(asked[i].status, 0);
		cr_assert(lookup(c, (char[]){ (char)('a' + i), 0 }, &found) == 0 && found.attr.ino);
	}
	world_free(w);
}

Test(service_commit, changes_that_a_standby_could_not_write_are_not_acknowledged)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, FIRST);
	const struct volume *v = volume_find(w->nodes[1].svc, FS);
	uint64_t committed = v->serving->committed;

	watch_writes(w, &w->nodes[2]);
	write_error = -ENOSPC;
	w->hold_changes = true;
	create_together(c);
	UNTIL(w, w->nr_changes);
	cr_assert_eq(v->serving->committed, committed, "the standby is in the in-sync set still");
	cr_assert_eq(volume_find(w->nodes[2].svc, FS)->following.ack_pos.lsn, committed);
	w->hold_changes = false;
	UNTIL(w, asked[TOGETHER - 1].done);
	cr_assert(asked[0].status == 0 && nr_in_sync(w) == 1);
	world_free(w);
}

Test(service_commit, fsync_finds_the_changes_that_came_with_it_in_the_store)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, FIRST);

	create_together(c);
	cr_assert_eq(fsync_ino(c, 0), 0);
	cr_assert_eq(nr_in_sync(w), 2);
	world_free(w);
}

/* ---- clients ---- */

Test(service_commit, change_that_comes_again_with_less_data)
{
	struct world *w = world_of(1);
	struct client *a = client_new(w, FIRST), *b = client_new(w, SECOND);
	static char big[1 << 20];
	struct msg_write_req req = { .data = { big, sizeof(big) } };
	struct msg_open_req open = { .flags = OPEN_READ };

	cr_assert_eq(create_at(a, next(a), "f", &req.ino), 0);
	open.h = hdr(b, 0, 0);
	open.ino = req.ino;
	cr_assert_eq(call(b, MSG_open, &open, NULL, 0), 0);
	req.h = hdr(a, 0, next(a));
	cr_assert_eq(call(a, MSG_write, &req, NULL, 0), 0);
	cr_assert_eq(call(a, MSG_write, &req, NULL, 0), 0);
	req.data.len = 1;
	cr_assert_eq(call(a, MSG_write, &req, NULL, 0), -EINVAL);
	world_free(w);
}

static int open_session(struct client *c, uint64_t session)
{
	struct msg_session_open_req req = { .fs = FS, .session = session, .client = "one of many", .epoch = c->epoch };

	return call(c, MSG_session_open, &req, NULL, 0);
}

Test(service_commit, mounts_that_ended_without_a_word_make_room, .timeout = 240)
{
	struct world *w = world_of(1);
	struct client *here = client_new(w, FIRST), *gone = client_new(w, SECOND);
	uint64_t id = 1000;

	for (; id < 1000 + SESSIONS_MAX_OLD - 2; id++)
		cr_assert_eq(open_session(gone, id), 0);
	cr_assert_eq(open_session(here, id), -ENFILE, "all of them are there");
	rpc_conn_close(gone->conn);
	gone->conn = NULL;
	UNTIL(w, open_session(here, id) == 0);
	for (unsigned i = 0; i < 10; i++)
		cr_assert_eq(open_session(here, ++id), 0);
	/* The next server knows as many. */
	node_down(w, 1);
	node_up(w, 1);
	client_open(here, NULL, 0);
	cr_assert_eq(create_at(here, next(here), "f", NULL), 0);
	world_free(w);
}

Test(service_commit, copy_that_cannot_be_opened_is_tried_again)
{
	struct world *w = world_new(1, 1);

	cr_assert_eq(rmdir(w->dir), 0);
	cr_assert_eq(symlink("/dev/null", w->dir), 0);
	node_up(w, 1);
	cr_assert_null(volume_find(w->nodes[1].svc, FS));
	cr_assert_eq(unlink(w->dir), 0);
	cr_assert_eq(mkdir(w->dir, 0700), 0);
	UNTIL(w, volume_find(w->nodes[1].svc, FS));
	world_free(w);
}

Test(service_commit, clock_of_soft_limits_goes_on_at_a_new_epoch)
{
	struct world *w = world_of(1);
	const struct volume *v = volume_find(w->nodes[1].svc, FS);

	UNTIL(w, volume_clock_ms(v) >= 50);
	set_in_sync(w, (const uint32_t[]){ 1 }, 1, 1);
	cr_assert_geq(volume_clock_ms(v), 50);
	world_free(w);
}

/* Else it would count against a quota, and nothing would say that it is about to go. */
Test(service_commit, leftover_goes_before_the_last_mount_is_served_again)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, FIRST);
	struct msg_getattr_rep at;
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), "f", &ino), 0);
	cr_assert_eq(unlink_name(c, "f"), 0);
	cr_assert_eq(getattr(c, ino, &at), 0, "it is open");
	fail_over(w);
	client_open(c, NULL, 0);
	cr_assert_neq(getattr(c, ino, &at), 0);
	world_free(w);
}

/* ---- time in which no mount can come back ---- */

/* It is longer than a session is kept here, and than a removed file lingers. */
enum { OUTAGE_MS = 1300 };

/* C holds a removed file open, loses its connection, and comes back just after the OUTAGE. */
static void orphan_outlives(void (*outage)(struct world *w))
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100), *d = client_new(w, 101);
	struct volume *v = volume_find(w->nodes[1].svc, FS);
	struct msg_getattr_rep a;
	uint64_t ino, until;

	cr_assert_eq(create_at(c, next(c), "a", &ino), 0);
	cr_assert_eq(unlink_name(d, "a"), 0);
	rpc_conn_close(TAKE_PTR(c->conn));
	UNTIL(w, sessions_count(v->serving->sessions) == 1);
	outage(w);
	until = uv_now(&w->loop) + 60;
	UNTIL(w, v->serves && uv_now(&w->loop) >= until);
	client_open(c, &ino, 1);
	cr_assert_eq(getattr(c, ino, &a), 0);
	world_free(w);
}

static void lose_lease(struct world *w)
{
	uint64_t until = uv_now(&w->loop) + OUTAGE_MS;

	w->nodes[1].leased = false;
	UNTIL(w, uv_now(&w->loop) >= until);
	w->nodes[1].leased = true;
}

static void stand_still(struct world *w)
{
	usleep(OUTAGE_MS * 1000);
	uv_update_time(&w->loop);
}

Test(service_commit, time_without_a_lease_does_not_count_against_a_client)
{
	orphan_outlives(lose_lease);
}

Test(service_commit, time_in_which_the_server_stood_still_does_not_count_against_a_client)
{
	orphan_outlives(stand_still);
}
