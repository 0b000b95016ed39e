/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Two filesystems begin alike. One stands for a mount that goes on alone and keeps a journal, and
 * the other for the servers, on which the journal is then repeated. The simulator has the races;
 * this has every kind of operation.
 */
#include "fuse/delegation/reapply_core.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/kv/store_keys.h"
#include "fs/ops/content.h"
#include "fs/reapply/conflict.h"
#include "fs/reapply/guard.h"
#include "tests/lib/fs_fixture.h"
#include "tests/lib/fs_random.h"
#include "wire/level.h"

enum { CAPACITY = 1 << 30, SEEDS = 60, RANGE = 1000, USER = 1500 };

static struct fs_fixture mount, server;
static struct fs_random g;
static struct cargo *cargo;
static struct wire_writer buffer;
static size_t counts[REAPPLY_LOST + 1];
static char last_path[WIRE_STR_MAX + 1];

static void up(void)
{
	fs_fixture_init(&mount, CAPACITY);
	fs_fixture_init(&server, CAPACITY);
	mount.level = server.level = LEVEL_NEWEST;
	cr_assert((cargo = calloc(1, sizeof(*cargo))));
}

static void down(void)
{
	fs_fixture_release(&mount);
	fs_fixture_release(&server);
	wire_writer_release(&buffer);
	free(cargo);
}

TestSuite(reapply, .init = up, .fini = down);

/* ---- the mount ---- */

static bool needs_server(enum msg_type type, const void *req, const struct txn *txn)
{
	struct extent e;

	for (size_t at = 0; extent_next(txn->extents.buf, txn->extents.len, &at, &e) > 0;)
		if (e.kind == EXTENT_COPY || e.kind == EXTENT_RESERVE)
			return true;
	return op_needs(type, req).remote;
}

/* Returns the inode that it has made, or 0. */
static uint64_t run_alone(enum msg_type type, const union op_request *req)
{
	struct op_env env = fs_fixture_env(&mount);
	union op_reply rep = { 0 };
	struct txn txn;
	uint64_t made = 0;

	txn_init(&txn);
	mount.scratch.len = 0;
	if (op_is_change(type) && !op_run(&env, type, req, &rep, &txn) && !txn_is_empty(&txn) &&
	    !needs_server(type, req, &txn)) {
		cr_assert_eq(journal_add(&txn, env.view,
					 &(struct journal_call){ type, req, &rep, 0 }, &buffer),
			     0);
		cr_assert(cargo_with(cargo, &txn));
		cargo_add(cargo, &txn);
		made = txn.nr_made ? env.view->counters.next_ino : 0;
		cr_assert_eq(fs_fixture_run(&mount, type, req, &rep), 0);
		fs_random_note(&g, type, 0, &rep);
	}
	txn_release(&txn);
	return made;
}

#define ALONE(name, ...) run_alone(MSG_##name, &(union op_request){ .name = { __VA_ARGS__ } })

/* The mount has been given the next numbers. */
static void cut_off(void)
{
	struct fs_counters c = store_view(server.store)->counters;

	c.next_ino += RANGE;
	txn_clear(&server.txn);
	store_keys_put_counters(&server.txn.meta, &c);
	fs_fixture_apply(&server);
}

/* ---- its return ---- */

static bool is_open(void *ctx, uint64_t ino)
{
	(void)ctx, (void)ino;
	return false;
}

static void missed(void *ctx, enum reapply_stage outcome, uint64_t ino, const char *entry,
		   int status)
{
	(void)ctx, (void)entry;
	cr_assert_neq(outcome, REAPPLY_LOST, "inode %lu: %s", ino, strerror(-status));
}

static void made(void *ctx, const char *path)
{
	(void)ctx;
	strcpy(last_path, path);
}

static struct reapply_core *start_daemon(void)
{
	struct reapply_core *c = reapply_core_new(&(struct reapply_host){ is_open, missed, made },
						  NULL, "node2", 77);

	cr_assert(c && !reapply_core_add(c, cargo));
	return c;
}

/* Now and then another daemon takes over. */
static void come_back(void)
{
	struct reapply_core *c = start_daemon();
	struct reapply_step step;
	union op_reply rep;

	while (reapply_core_next(c, &step)) {
		const int status = fs_fixture_run(&server, step.type, &step.req, &rep);

		cr_assert(!reapply_core_answer(c, status, &rep));
		if (fs_random_below(&g, 8))
			continue;
		reapply_core_free(c);
		c = start_daemon();
	}
	for (size_t i = REAPPLY_PLACED; i <= REAPPLY_LOST; i++)
		counts[i] += reapply_core_count(c, i);
	reapply_core_free(c);
	fs_fixture_check_keys(&server);
}

/* ---- comparing ---- */

static uint32_t digest_of(struct fs_fixture *f, const struct inode *in)
{
	struct op_env env = fs_fixture_env(f);
	uint8_t *bytes = malloc(in->size + 1);
	uint32_t digest;

	cr_assert(bytes && (!in->size || !content_read(&env, in, bytes, in->size, 0)));
	digest = inode_part_hash("", 0, bytes, in->size);
	free(bytes);
	return digest;
}

static void compare_inodes(uint64_t ino)
{
	struct inode a, b;

	cr_assert(!inode_load(store_view(mount.store), ino, &a) &&
			  !inode_load(store_view(server.store), ino, &b),
		  "inode %lu", ino);
	cr_assert(reapply_rights(&a) == reapply_rights(&b) && a.nlink == b.nlink &&
			  a.rdev == b.rdev,
		  "inode %lu", ino);
	cr_assert(a.size == b.size && a.change == b.change, "inode %lu", ino);
	cr_assert(!S_ISREG(a.mode) || digest_of(&mount, &a) == digest_of(&server, &b), "inode %lu",
		  ino);
}

static void compare_all(void)
{
	VIEW_SCAN(s, store_view(mount.store), KEY_KIND(0), VIEW_TO_END);

	while (view_next(&s)) {
		const char kind = *(const char *)s.at.key;
		struct meta_key k = { s.at.klen, { 0 } };
		VIEW_VALUE(val);

		memcpy(k.b, s.at.key, k.len);
		if (kind == META_INODE)
			compare_inodes(s.number);
		else if (kind == META_DENTRY || kind == META_XATTR || kind == META_TARGET)
			cr_assert(!view_get(store_view(server.store), &k, &val) &&
				  val.len == s.at.vlen && !memcmp(val.p, s.at.val, val.len));
	}
	cr_assert_eq(store_view(mount.store)->counters.nr_inodes,
		     store_view(server.store)->counters.nr_inodes);
}

/* ---- random operations ---- */

static void begin_seed(uint64_t seed)
{
	union op_request req;
	union op_reply rep;

	down();
	up();
	g = (struct fs_random){ .state = seed };
	for (int i = 0; i < 150; i++) {
		const enum msg_type type = fs_random_request(&g, &req);

		fs_fixture_run(&mount, type, &req, &rep);
		fs_random_note(&g, type, fs_fixture_run(&server, type, &req, &rep), &rep);
	}
	/* Nothing can be kept where even root can make no name. */
	FS_RUN(&mount, set_flags, &rep, .ino = INODE_ROOT);
	FS_RUN(&server, set_flags, &rep, .ino = INODE_ROOT);
	cut_off();
}

static bool protects_root(enum msg_type type, const union op_request *req)
{
	return type == MSG_set_flags && req->set_flags.ino == INODE_ROOT;
}

static void work_alone(void)
{
	union op_request req;

	for (int i = 0; i < 300; i++) {
		const enum msg_type type = fs_random_request(&g, &req);

		if (!protects_root(type, &req))
			run_alone(type, &req);
	}
}

Test(reapply, without_a_rival_the_servers_end_as_the_mount)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		begin_seed(seed);
		work_alone();
		come_back();
		compare_all();
	}
	cr_assert(counts[REAPPLY_PLACED] > 20 * SEEDS && !counts[REAPPLY_KEPT] &&
		  !counts[REAPPLY_LEFT_OUT]);
}

struct written {
	uint64_t ino;
	uint32_t digest;
};

/* Returns how many files it has written that still exist. */
static size_t work_as_rival(struct fs_random *rival, struct written *files)
{
	union op_request req;
	union op_reply rep;
	size_t nr = 0, nr_left = 0;

	for (int i = 0; i < 100; i++) {
		const enum msg_type type = fs_random_request(rival, &req);

		if (!protects_root(type, &req) && !fs_fixture_run(&server, type, &req, &rep) &&
		    type == MSG_write && req.write.data.len && !txn_is_empty(&server.txn))
			files[nr++].ino = req.write.ino;
	}
	for (size_t i = 0; i < nr; i++) {
		struct inode in;

		if (!inode_load(store_view(server.store), files[i].ino, &in))
			files[nr_left++] = (struct written){ in.ino, digest_of(&server, &in) };
	}
	return nr_left;
}

Test(reapply, nothing_is_lost_and_no_rival_is_overwritten)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct written files[100];
		struct fs_random rival;
		struct inode in;
		size_t nr;

		begin_seed(seed);
		rival = g;
		rival.state += 1000;
		nr = work_as_rival(&rival, files);
		work_alone();
		come_back();
		for (const struct written *f = files; f < files + nr; f++)
			cr_assert(!inode_load(store_view(server.store), f->ino, &in) &&
					  digest_of(&server, &in) == f->digest,
				  "seed %lu", seed);
	}
	cr_assert(counts[REAPPLY_PLACED] > SEEDS && counts[REAPPLY_KEPT] > SEEDS &&
		  counts[REAPPLY_LEFT_OUT] && counts[REAPPLY_MOOT]);
}

/* ---- single cases ---- */

static uint64_t make_on_both(uint64_t parent, const char *name, uint32_t mode)
{
	struct msg_mknod_rep rep;

	cr_assert(!FS_RUN(&mount, mknod, &rep, .parent = parent, .entry = name, .mode = mode));
	cr_assert(!FS_RUN(&server, mknod, &rep, .parent = parent, .entry = name, .mode = mode));
	return rep.attr.ino;
}

static struct wire_attr found_in(uint64_t parent, const char *name)
{
	struct msg_lookup_rep rep;

	cr_assert(!FS_RUN(&server, lookup, &rep, .parent = parent, .entry = name) && rep.attr.ino,
		  "%s", name);
	return rep.attr;
}

static void must_have(uint64_t ino, const char *bytes, uint32_t len)
{
	struct msg_read_rep rep;

	cr_assert(!FS_RUN(&server, read, &rep, .ino = ino, .len = 100) && rep.data.len == len &&
		  (!len || !memcmp(rep.data.p, bytes, len)));
}

Test(reapply, a_conflict_file_is_private_and_has_only_the_mounts_bytes)
{
	const uint64_t dir = make_on_both(INODE_ROOT, "d", S_IFDIR | 0777),
		       file = make_on_both(dir, "f", S_IFREG | 0666);
	struct msg_write_rep rep;
	struct wire_attr kept;

	cut_off();
	ALONE(write, .cred = { USER, USER }, .ino = file, .off = 2, .data = { "ours", 4 });
	cr_assert(!FS_RUN(&server, write, &rep, .ino = file, .data = { "their words", 11 }));
	come_back();
	cr_assert(!strncmp(last_path, "d/f.conflict-node2-", strlen("d/f.conflict-node2-")), "%s",
		  last_path);
	kept = found_in(dir, last_path + strlen("d/"));
	cr_assert(kept.uid == USER && kept.mode == (S_IFREG | 0600));
	must_have(kept.ino, "\0\0ours", 6);
	must_have(file, "their words", 11);
}

Test(reapply, files_of_a_removed_directory_go_into_one_of_their_user)
{
	const uint64_t dir = make_on_both(INODE_ROOT, "d", S_IFDIR | 0777);
	struct msg_rmdir_rep rep;
	struct wire_attr kept;
	uint64_t file;

	cut_off();
	ALONE(create, .cred = { USER, USER }, .parent = dir, .entry = "a", .mode = 0644);
	file = ALONE(create, .cred = { USER, USER }, .parent = dir, .entry = "b", .mode = 0644);
	ALONE(write, .ino = file, .data = { "ours", 4 });
	cr_assert(!FS_RUN(&server, rmdir, &rep, .parent = INODE_ROOT, .entry = "d"));
	come_back();
	kept = found_in(INODE_ROOT, last_path);
	cr_assert(kept.uid == USER && kept.mode == (S_IFDIR | 0700) && kept.size == 2);
	must_have(file, "ours", 4);
}

Test(reapply, so_does_a_file_that_was_moved_there)
{
	const uint64_t from = make_on_both(INODE_ROOT, "from", S_IFDIR | 0777),
		       to = make_on_both(INODE_ROOT, "to", S_IFDIR | 0777);
	struct msg_rmdir_rep rep;

	make_on_both(from, "f", S_IFREG | 0666);
	cut_off();
	ALONE(rename, .cred = { USER, USER }, .parent = from, .entry = "f", .new_parent = to,
	      .new_entry = "g");
	cr_assert(!FS_RUN(&server, rmdir, &rep, .parent = INODE_ROOT, .entry = "to"));
	come_back();
	cr_assert(counts[REAPPLY_KEPT] == 1 && found_in(INODE_ROOT, last_path).size == 1);
	cr_assert_eq(found_in(INODE_ROOT, "from").size, 0);
}

Test(reapply, an_emptied_conflict_directory_is_settled)
{
	const uint64_t dir = make_on_both(INODE_ROOT, "d", S_IFDIR | 0777),
		       file = make_on_both(dir, "f", S_IFREG | 0666);
	const struct fs_view *view = store_view(server.store);
	struct msg_unlink_rep rep;

	cr_assert(!conflict_is_settled(view, dir) && !conflict_is_settled(view, file));
	cr_assert(!FS_RUN(&server, unlink, &rep, .parent = dir, .entry = "f"));
	cr_assert(conflict_is_settled(store_view(server.store), dir));
}

Test(reapply, a_long_name_is_cut_between_characters)
{
	const uint64_t dir = make_on_both(INODE_ROOT, "d", S_IFDIR | 0777);
	char name[WIRE_NAME_MAX + 1] = "";
	struct msg_mknod_rep rep;
	uint64_t file;

	for (unsigned i = 0; i < WIRE_NAME_MAX / 2; i++)
		strcat(name, "\xc3\xa4");
	cut_off();
	file = ALONE(create, .parent = dir, .entry = name, .mode = 0644);
	cr_assert(!FS_RUN(&server, mknod, &rep, .parent = dir, .entry = name, .mode = S_IFREG));
	come_back();
	cr_assert_eq(found_in(dir, last_path + strlen("d/")).ino, file);
	cr_assert(strstr(last_path, "\xc3\xa4.conflict-node2-"));
}

Test(reapply, a_file_that_another_session_locks_is_not_written)
{
	const uint64_t file = make_on_both(INODE_ROOT, "f", S_IFREG | 0666);

	cut_off();
	ALONE(write, .ino = file, .data = { "ours", 4 });
	txn_clear(&server.txn);
	batch_put_key(&server.txn.meta, KEY_LOCK(file, 99), "", 0);
	fs_fixture_apply(&server);
	come_back();
	must_have(file, "", 0);
	must_have(found_in(INODE_ROOT, last_path).ino, "ours", 4);
}

/* The lock may have been that of a database, whose journal must not appear under its name. */
Test(reapply, after_a_lost_lock_nothing_takes_its_place)
{
	const uint64_t db = make_on_both(INODE_ROOT, "db", S_IFREG | 0666);
	struct journal_item item;
	struct msg_lookup_rep rep;
	uint64_t journal;

	cut_off();
	ALONE(write, .ino = db, .data = { "ours", 4 });
	journal = ALONE(create, .parent = INODE_ROOT, .entry = "db-journal", .mode = 0644);
	ALONE(write, .ino = journal, .data = { "undo", 4 });
	for (size_t at = 0; journal_next(cargo, &at, &item);)
		item.entry->flags |= JOURNAL_LOCK_LOST;
	come_back();
	must_have(db, "", 0);
	cr_assert(FS_RUN(&server, lookup, &rep, .parent = INODE_ROOT, .entry = "db-journal") ||
		  !rep.attr.ino);
	cr_assert_eq(found_in(INODE_ROOT, last_path).ino, journal);
	must_have(journal, "undo", 4);
}
