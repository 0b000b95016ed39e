/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Two filesystems get the same requests. In one a server runs them all. In the other a mount takes what it can, runs them by itself
 * and ships now and then. Every answer has to be the same, and so has all that the servers hold in the end.
 */
#include "fuse/delegation/owned.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/quota/promise.h"
#include "fs/kv/store_keys.h"
#include "fuse/restart/cargo.h"
#include "tests/lib/fs_fixture.h"
#include "tests/lib/fs_random.h"

enum { SESSION = 7, CAPACITY = 1 << 30 };

struct pair {
	struct fs_fixture plain, server;
	struct fs_random g;
	struct owned *o;
	uint64_t tenure;
	struct cargo *cargo;
	struct txn txn;
	struct wire_writer scratch;
	bool refuses; /* the server does, now and then */
	size_t nr_local, nr_takes, shipped_bytes;
};

/* Both filesystems give out the same numbers. */
static uint64_t next_ino(struct pair *p)
{
	return store_view(p->plain.store)->counters.next_ino;
}

static struct op_env server_env(struct pair *p)
{
	struct op_env env = fs_fixture_env(&p->server);

	txn_clear(&p->server.txn);
	p->server.scratch.len = 0;
	env.session = SESSION;
	return env;
}

static void set_server_numbers(struct pair *p)
{
	struct fs_counters c = { next_ino(p), store_view(p->server.store)->counters.nr_inodes };

	server_env(p);
	store_keys_put_counters(&p->server.txn.meta, &c);
	fs_fixture_apply(&p->server);
}

static void ship(struct pair *p)
{
	struct cargo_packed packed;
	struct op_env env;

	set_server_numbers(p);
	cr_assert_eq(cargo_pack(p->cargo, &packed), 0);
	env = server_env(p);
	cr_assert_eq(own_ship(&env, &(struct msg_ship_req){ .tenure = p->tenure, .batch = packed.keys, .extents = packed.extents }, &p->server.txn), 0);
	fs_fixture_apply(&p->server);
	p->shipped_bytes = packed.keys.len + packed.extents.len;
	txn_release(&packed.own);
	p->cargo->lengths = p->cargo->weight = 0;
	p->cargo->first_ino = next_ino(p);
}

static void next_tenure(struct pair *p)
{
	ship(p);
	server_env(p);
	cr_assert_eq(promise_end(store_view(p->server.store), &p->server.txn, SESSION), 0);
	cr_assert_eq(quota_settle(store_view(p->server.store), 0, &p->server.txn, true, NULL), 0);
	fs_fixture_apply(&p->server);
	owned_free(p->o);
	cr_assert_eq(owned_new(++p->tenure, &p->o), 0);
}

static bool is_free(void *ctx, const struct inode *in)
{
	struct pair *p = ctx;

	(void)in;
	return !p->refuses || fs_random_below(&p->g, 30);
}

static void take(struct pair *p, uint64_t ino, const char *entry)
{
	struct msg_take_req req = { .tenure = p->tenure, .ino = ino, .entry = entry, .inodes = (uint32_t)fs_random_below(&p->g, 4) };
	struct op_env env = server_env(p);
	struct msg_take_rep rep = { 0 };
	BATCH_SCOPE(quotas);

	cr_assert_eq(owned_needed_quota(p->o, &p->txn, &quotas), 0);
	req.quotas = (struct wire_blob){ quotas.buf, (uint32_t)quotas.len };
	p->nr_takes++;
	if (own_take(&env, &req, &rep, is_free, p, &p->server.txn) < 0)
		return;
	fs_fixture_apply(&p->server);
	cr_assert_eq(owned_take(p->o, &req, &rep), 0);
}

static void take_lacking(struct pair *p, enum msg_type type, const void *req, struct owned_lack lack)
{
	const struct op_needs needs = op_needs(type, req);

	for (size_t i = 0; lack.what == LACKS_NAME && i < OP_NAMES_MAX && needs.names[i].parent; i++)
		if (owned_find(p->o, needs.names[i].parent) && !owned_knows(p->o, needs.names[i].parent, needs.names[i].entry))
			take(p, needs.names[i].parent, needs.names[i].entry);
	if (lack.what != LACKS_NAME)
		take(p, lack.ino, "");
}

/* False: it is the server's. */
static bool run_here(struct pair *p, enum msg_type type, const void *req, union op_reply *rep, int *ret_status)
{
	struct owned_lack lack;

	for (int tries = 0; tries < 8; tries++) {
		struct op_env env = { .now_ns = p->plain.now_ns + 1000, .scratch = &p->scratch };

		txn_clear(&p->txn);
		p->scratch.len = 0;
		memset(rep, 0, sizeof(*rep));
		owned_use_numbers(p->o, next_ino(p), next_ino(p) + 1);
		*ret_status = owned_run(p->o, &env, type, req, rep, &p->txn, &lack);
		if (!lack.what || lack.what == LACKS_SERVER)
			break;
		take_lacking(p, type, req, lack);
	}
	if (lack.what || *ret_status < 0 || txn_is_empty(&p->txn))
		return !lack.what;
	cr_assert(cargo_with(p->cargo, &p->txn));
	cargo_add(p->cargo, &p->txn);
	cr_assert_geq(owned_apply(p->o, &p->txn, 1), 0);
	p->nr_local++;
	return true;
}

static int run(struct pair *p, enum msg_type type, const void *req, union op_reply *ret_rep)
{
	const struct msg_info *info = msg_info((uint16_t)type);
	struct wire_writer ours = { 0 }, theirs = { 0 };
	union op_reply rep;
	int status;

	if (!run_here(p, type, req, &rep, &status)) {
		(op_is_change(type) ? next_tenure : ship)(p);
		p->server.now_ns = p->plain.now_ns;
		status = fs_fixture_run(&p->server, type, req, &rep);
		p->cargo->first_ino = store_view(p->server.store)->counters.next_ino;
	}
	cr_assert_eq(status, fs_fixture_run(&p->plain, type, req, ret_rep), "%s gives %d", info->name, status);
	if (!status) {
		info->encode_rep(&ours, &rep);
		info->encode_rep(&theirs, ret_rep);
		cr_assert(ours.len == theirs.len && (!ours.len || !memcmp(ours.buf, theirs.buf, ours.len)), "the reply of %s", info->name);
	}
	wire_writer_release(&ours);
	wire_writer_release(&theirs);
	if (cargo_is_full(p->cargo))
		ship(p);
	return status;
}

#define RUN(p, name, ...) run(p, MSG_##name, &(struct msg_##name##_req){ __VA_ARGS__ }, &rep)

static void compare_inode(struct pair *p, uint64_t ino, const struct batch_item *want, const struct view_value *have)
{
	struct msg_read_rep x, y;
	struct wire_attr a, b;
	struct inode in;

	cr_assert_eq(inode_decode(ino, want->val, want->vlen, &in), 0);
	inode_to_attr(&in, &a);
	cr_assert_eq(inode_decode(ino, have->p, have->len, &in), 0);
	inode_to_attr(&in, &b);
	cr_assert(!memcmp(&a, &b, offsetof(struct wire_attr, flags)) && a.flags == b.flags, "inode %lu", ino);
	if (!S_ISREG(in.mode))
		return;
	cr_assert_eq(FS_RUN(&p->plain, read, &x, .ino = ino, .len = FILE_IO_MAX), 0);
	cr_assert_eq(FS_RUN(&p->server, read, &y, .ino = ino, .len = FILE_IO_MAX), 0);
	cr_assert(!x.data.len || !memcmp(x.data.p, y.data.p, x.data.len), "contents of inode %lu", ino);
}

static void compare(struct pair *p)
{
	VIEW_SCAN(s, store_view(p->plain.store), KEY_KIND(0), VIEW_TO_END);

	next_tenure(p);
	while (view_next(&s)) {
		struct meta_key k = { s.at.klen };
		VIEW_VALUE(val);

		memcpy(k.b, s.at.key, k.len);
		if (!meta_key_inode(k.b, k.len) && k.b[0] != META_QUOTA)
			continue;
		cr_assert_eq(view_get(store_view(p->server.store), &k, &val), 0, "key %c of %lu", k.b[0], s.number);
		if (k.b[0] == META_INODE)
			compare_inode(p, s.number, &s.at, &val);
		else
			cr_assert(val.len == s.at.vlen && (!val.len || !memcmp(val.p, s.at.val, val.len)), "key %c of %lu", k.b[0], s.number);
	}
	cr_assert_eq(store_view(p->server.store)->counters.nr_inodes, store_view(p->plain.store)->counters.nr_inodes);
	fs_fixture_check_keys(&p->server);
	fs_fixture_check_standby(&p->server);
}

static struct pair *pair_new(uint64_t seed)
{
	struct pair *p = calloc(1, sizeof(*p));

	fs_fixture_init(&p->plain, CAPACITY);
	fs_fixture_init(&p->server, CAPACITY);
	fs_fixture_store_only(&p->plain);
	fs_fixture_store_only(&p->server);
	p->g.state = seed;
	p->cargo = calloc(1, sizeof(*p->cargo));
	p->cargo->first_ino = next_ino(p);
	p->cargo->end_ino = UINT64_MAX;
	cr_assert_eq(owned_new(++p->tenure, &p->o), 0);
	return p;
}

static void pair_end(struct pair *p)
{
	compare(p);
	fs_fixture_release(&p->plain);
	fs_fixture_release(&p->server);
	owned_free(p->o);
	txn_release(&p->txn);
	wire_writer_release(&p->scratch);
	free(p->cargo);
	free(p);
}

static uint64_t make_dir(struct pair *p)
{
	union op_reply rep;

	cr_assert_eq(RUN(p, mknod, .parent = INODE_ROOT, .entry = "d", .mode = S_IFDIR | 0777), 0);
	return rep.mknod.attr.ino;
}

Test(owned, random_operations_end_as_at_a_server)
{
	size_t nr_local = 0;

	for (uint64_t seed = 1; seed <= 8; seed++) {
		struct pair *p = pair_new(seed);

		p->refuses = true;
		for (int i = 0; i < 3000; i++) {
			union op_request req;
			union op_reply rep;
			enum msg_type type = fs_random_request(&p->g, &req);

			fs_random_note(&p->g, type, run(p, type, &req, &rep), &rep);
		}
		nr_local += p->nr_local;
		pair_end(p);
	}
	cr_assert_gt(nr_local, 2000);
}

/* Nothing here needs the server, so ships get long: cuts, holes and appends of one file meet in them. */
Test(owned, contents_end_as_at_a_server)
{
	struct pair *p = pair_new(1);
	uint64_t dir = make_dir(p), ino;
	static uint8_t bytes[6000];
	union op_reply rep;

	cr_assert_eq(RUN(p, create, .parent = dir, .entry = "f", .mode = 0644), 0);
	ino = rep.create.attr.ino;
	for (int i = 0; i < 4000; i++) {
		uint64_t off = fs_random_below(&p->g, 40000), len = 1 + fs_random_below(&p->g, sizeof(bytes)), what = fs_random_below(&p->g, 8);

		memset(bytes, i, sizeof(bytes));
		if (what == 0)
			RUN(p, setattr, .ino = ino, .valid = SETATTR_SIZE, .size = off);
		else if (what == 1)
			RUN(p, fallocate, .ino = ino, .mode = 3, .off = off, .len = 2 * len);
		else
			RUN(p, write, .ino = ino, .off = off, .flags = what < 5 ? WRITE_APPEND : 0, .data = { bytes, (uint32_t)len });
		if (!fs_random_below(&p->g, 20))
			RUN(p, read, .ino = ino, .len = FILE_IO_MAX);
	}
	cr_assert_gt(p->nr_local, 3900);
	pair_end(p);
}

Test(owned, a_large_directory_is_known_in_stretches)
{
	struct pair *p = pair_new(2);
	uint64_t dir = make_dir(p);
	union op_reply rep;
	char name[16], to[16];

	for (int i = 0; i < 8000; i++) {
		snprintf(name, sizeof(name), "%lu", fs_random_below(&p->g, 6 * OWN_NAMES_MAX));
		snprintf(to, sizeof(to), "%lu", fs_random_below(&p->g, 6 * OWN_NAMES_MAX));
		if (i % 4 < 2)
			RUN(p, create, .parent = dir, .entry = name, .mode = 0644, .flags = CREATE_EXCL);
		else if (i % 4 == 2)
			RUN(p, unlink, .parent = dir, .entry = name);
		else
			RUN(p, rename, .parent = dir, .entry = name, .new_parent = dir, .new_entry = to);
		RUN(p, lookup, .parent = dir, .entry = name);
		if (i % 1000 == 999) {
			RUN(p, readdir, .ino = dir, .after = "", .max_bytes = 1 << 20);
			next_tenure(p);
		}
	}
	next_tenure(p);
	p->nr_takes = 0;
	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "z%03d", i);
		cr_assert_eq(RUN(p, create, .parent = dir, .entry = name, .mode = 0644), 0);
	}
	cr_assert_eq(p->nr_takes, 2, "the directory, and all that lies behind its last name");
	pair_end(p);
}

Test(owned, a_file_that_dies_young_never_travels)
{
	struct pair *p = pair_new(3);
	uint64_t dir = make_dir(p);
	static uint8_t bytes[100000];
	union op_reply rep;

	cr_assert_eq(RUN(p, create, .parent = dir, .entry = "tmp", .mode = 0644), 0);
	cr_assert_eq(RUN(p, write, .ino = rep.create.attr.ino, .data = { bytes, sizeof(bytes) }), 0);
	cr_assert_eq(RUN(p, unlink, .parent = dir, .entry = "tmp"), 0);
	ship(p);
	cr_assert_lt(p->shipped_bytes, 200, "the directory's times, and the name");
	pair_end(p);
}

Test(owned, quota_is_used_to_the_last_block_and_no_further)
{
	struct pair *p = pair_new(4);
	uint64_t dir = make_dir(p), ino, n = 0;
	static uint8_t block[QUOTA_BLOCK];
	union op_reply rep;

	fs_fixture_limit(&p->plain, QUOTA_USER, 1000, 500, 0);
	fs_fixture_limit(&p->server, QUOTA_USER, 1000, 500, 0);
	cr_assert_eq(RUN(p, create, .cred = { 1000, 1000 }, .parent = dir, .entry = "f", .mode = 0644), 0);
	ino = rep.create.attr.ino;
	while (!RUN(p, write, .ino = ino, .flags = WRITE_APPEND, .data = { block, sizeof(block) }))
		n++;
	cr_assert_eq(n, 500);
	cr_assert_gt(p->nr_local, 480);
	pair_end(p);
}

/* The number behind the mount's last one is somebody's, and can be that of an inode which it owns. */
Test(owned, no_number_is_used_beyond_those_that_were_given)
{
	struct pair *p = pair_new(6);
	uint64_t dir = make_dir(p);
	struct op_env env = { .scratch = &p->scratch };
	struct owned_lack lack;
	union op_reply rep;

	cr_assert_eq(RUN(p, create, .parent = dir, .entry = "a", .mode = 0644), 0);
	owned_use_numbers(p->o, dir, dir);
	txn_clear(&p->txn);
	owned_run(p->o, &env, MSG_create, &(struct msg_create_req){ .parent = dir, .entry = "b" }, &rep, &p->txn, &lack);
	cr_assert_eq(lack.what, LACKS_NUMBERS);
	pair_end(p);
}

Test(owned, a_ship_changes_nothing_that_is_not_its_tenures)
{
	struct pair *p = pair_new(5);
	uint64_t dir = make_dir(p);
	struct cargo_packed packed;
	struct op_env env;
	union op_reply rep;
	BATCH_SCOPE(b);

	cr_assert_eq(RUN(p, setattr, .ino = dir, .valid = SETATTR_MODE, .mode = 0700), 0);
	cr_assert_eq(cargo_pack(p->cargo, &packed), 0);
	env = server_env(p);
	cr_assert_eq(own_ship(&env, &(struct msg_ship_req){ .tenure = p->tenure + 1, .batch = packed.keys }, &p->server.txn), -ESTALE);
	batch_del_key(&b, KEY_QUOTA(QUOTA_USER, 0));
	cr_assert_eq(own_ship(&env, &(struct msg_ship_req){ .tenure = p->tenure, .batch = { b.buf, (uint32_t)b.len } }, &p->server.txn), -EBADMSG);
	txn_release(&packed.own);
	pair_end(p);
}

/* What the server says to a good ship that has what is in EXTRA as well. EXTRA is cleared. */
static int ship_with(struct pair *p, const struct cargo_packed *good, struct txn *extra)
{
	struct msg_ship_req req = { .tenure = p->tenure, .extents = { extra->extents.buf, (uint32_t)extra->extents.len } };
	struct op_env env = server_env(p);
	BATCH_SCOPE(keys);
	int r;

	batch_append(&keys, good->keys.p, good->keys.len);
	batch_append(&keys, extra->meta.buf, extra->meta.len);
	req.batch = (struct wire_blob){ keys.buf, (uint32_t)keys.len };
	r = own_ship(&env, &req, &p->server.txn);
	txn_clear(extra);
	return r;
}

Test(owned, a_ship_that_no_mount_would_send_is_refused)
{
	struct pair *p = pair_new(5);
	uint64_t dir = make_dir(p);
	struct cargo_packed good;
	struct txn x = { 0 };
	union op_reply rep;

	cr_assert_eq(RUN(p, setattr, .ino = dir, .valid = SETATTR_MODE, .mode = 0700), 0);
	cr_assert_eq(cargo_pack(p->cargo, &good), 0);
	batch_del_key(&x.meta, KEY_DENTRY(dir, "name"));
	cr_assert_eq(ship_with(p, &good, &x), 0);
	batch_del_key(&x.meta, KEY_DENTRY(INODE_ROOT, "name"));
	cr_assert_eq(ship_with(p, &good, &x), -ESTALE, "a name in a directory that it does not own");
	txn_remove(&x, INODE_ROOT);
	cr_assert_eq(ship_with(p, &good, &x), -ESTALE, "contents of an inode that it does not own");
	txn_write(&x, dir, INODE_SIZE_MAX, "x", 1);
	cr_assert_eq(ship_with(p, &good, &x), -EBADMSG, "a write that a disk may refuse");
	batch_del_key(&x.meta, KEY_DENTRY(dir, "a/b"));
	cr_assert_eq(ship_with(p, &good, &x), -EBADMSG, "a name with a slash");
	batch_del_key(&x.meta, KEY_INODE(dir));
	cr_assert_eq(ship_with(p, &good, &x), -EBADMSG, "an inode for the second time");
	batch_del_key(&x.meta, meta_key_add_name(KEY_INODE(dir + 1), "x"));
	cr_assert_eq(ship_with(p, &good, &x), -EBADMSG, "a key that only begins like that of an inode");
	txn_release(&x);
	txn_release(&good.own);
	pair_end(p);
}

Test(owned, is_freed_in_steps)
{
	struct pair *p = pair_new(7);
	uint64_t dir = make_dir(p);
	size_t nr_inodes = 0, nr_steps = 1;
	union op_reply rep;

	for (char name[] = "a"; *name <= 'z'; ++*name)
		cr_assert_eq(RUN(p, create, .parent = dir, .entry = name, .mode = 0644), 0);
	for (struct owned_inode *in = NULL; (in = owned_next(p->o, in));)
		nr_inodes++;
	cr_assert_gt(nr_inodes, 26);
	while (owned_free_some(p->o, 5))
		nr_steps++;
	cr_assert_eq(nr_steps, (nr_inodes + 4) / 5);
	cr_assert_eq(owned_new(p->tenure, &p->o), 0);
	pair_end(p);
}
