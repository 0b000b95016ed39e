/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lib/snapshot_world.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "wire/level.h"

struct client *snapshot_world_new(size_t nr_nodes)
{
	struct world *w = world_new(nr_nodes, 1);

	w->config.level = LEVEL_NEWEST;
	for (uint32_t id = 1; id <= nr_nodes; id++)
		node_up(w, id);
	UNTIL(w, nr_in_sync(w) == nr_nodes);
	return client_new(w, 100);
}

struct volume *primary_of(const struct client *c)
{
	return volume_find(c->w->nodes[c->w->config.fs[0].server].svc, FS);
}

struct kept_reply {
	struct call call;
	const struct msg_info *info;
	struct wire_writer *bytes;
};

static void keep_reply(void *ctx, int status, const void *rep)
{
	struct kept_reply *k = ctx;

	k->call.done = true;
	k->call.status = status;
	k->bytes->len = 0;
	if (!status)
		k->info->encode_rep(k->bytes, rep);
}

static int send_and_keep(struct client *c, enum msg_type type, const void *req,
			 struct wire_writer *reply)
{
	struct kept_reply k = { .info = msg_info((uint16_t)type), .bytes = reply };

	cr_assert_eq(rpc_call(c->conn, type, req, 50000, keep_reply, &k), 0);
	UNTIL(c->w, k.call.done);
	return k.call.status;
}

static int call_op(void *client, enum msg_type type, void *req, struct wire_writer *reply)
{
	*(struct wire_ophdr *)req = hdr(client, 0, op_is_change(type) ? next(client) : 0);
	return send_and_keep(client, type, req, reply);
}

struct fs_calls calls_of(struct client *c)
{
	return (struct fs_calls){ call_op, c };
}

static int ask_snapshot(struct client *c, uint32_t id, enum msg_type type, void *req, void *rep,
			struct wire_writer *bytes)
{
	const struct fs_calls calls = calls_of(c);

	return fs_call(&calls, id, type, req, rep, bytes);
}

int ask(struct client *c, enum msg_type type, void *req, void *rep)
{
	const struct fs_calls calls = calls_of(c);
	union op_reply ignored;

	return fs_call_plain(&calls, LIVE, type, req, rep ? rep : &ignored);
}

int control(struct client *c, struct msg_snapshot_control_req req, struct snapshot_table *ret_table)
{
	struct msg_snapshot_control_rep rep;
	REPLY_SCOPE(bytes);
	int r;

	req.fs = FS;
	req.epoch = c->epoch;
	req.name = req.name ? req.name : "";
	r = send_and_keep(c, MSG_snapshot_control, &req, &bytes);
	if (!r)
		r = msg_info(MSG_snapshot_control)
			    ->decode_rep(&(struct wire_reader){ bytes.buf, bytes.buf + bytes.len },
					 &rep);
	return r || !ret_table ? r : snapshot_table_decode(rep.table, ret_table);
}

uint32_t take_snapshot(struct client *c, const char *name)
{
	static uint64_t guid;
	struct msg_snapshot_control_req req = { .action = SNAPSHOT_CREATE,
						.name = name,
						.guid = ++guid };
	struct snapshot_table t;

	cr_assert_eq(control(c, req, &t), 0);
	return snapshot_by_name(&t, name)->id;
}

void remove_snapshot(struct client *c, const char *name)
{
	struct msg_snapshot_control_req req = { .action = SNAPSHOT_REMOVE, .name = name };

	cr_assert_eq(control(c, req, NULL), 0);
}

/* ---- changes ---- */

uint64_t make_file(struct client *c, uint64_t dir, const char *name)
{
	struct msg_mknod_req req = { .parent = dir, .entry = name, .mode = S_IFREG | 0644 };
	struct msg_mknod_rep rep;

	return ask(c, MSG_mknod, &req, &rep) < 0 ? 0 : rep.attr.ino;
}

int write_filled(struct client *c, uint64_t ino, uint64_t off, size_t len, unsigned fill)
{
	static uint8_t bytes[FILE_IO_MAX];
	struct msg_write_req req = {
		.ino = ino, .off = off, .flags = WRITE_ROOT, .data = { bytes, (uint32_t)len }
	};

	for (size_t i = 0; i < len; i++)
		bytes[i] = (uint8_t)(fill + i / 61);
	return ask(c, MSG_write, &req, NULL);
}

static uint64_t below(uint64_t *seed, uint64_t limit)
{
	*seed = XXH3_64bits(seed, sizeof(*seed));
	return *seed % limit;
}

static struct wire_attr find(struct client *c, uint64_t dir, const char *name)
{
	struct msg_lookup_rep rep = { 0 };

	ask(c, MSG_lookup, &(struct msg_lookup_req){ .parent = dir, .entry = name }, &rep);
	return rep.attr;
}

static const char *pick_name(uint64_t *seed)
{
	static const char *const names[] = { "a", "ab", "b", "c", "d" };

	return names[below(seed, 5)];
}

static uint64_t pick_dir(struct client *c, uint64_t *seed)
{
	uint64_t dir = INODE_ROOT;

	for (uint64_t depth = below(seed, 4); depth; depth--) {
		struct wire_attr next_dir = find(c, dir, pick_name(seed));

		dir = S_ISDIR(next_dir.mode) ? next_dir.ino : dir;
	}
	return dir;
}

/* Often at the borders of the inline part, of blocks and of rows. */
static uint64_t pick_bytes(uint64_t *seed)
{
	static const uint64_t limits[] = { 5000, 20000, 600000 };
	uint64_t n = below(seed, limits[below(seed, 3)]);

	return below(seed, 2) ? n : n - n % 4096;
}

static void change_file(struct client *c, uint64_t *seed, uint64_t ino, uint64_t other)
{
	static const uint32_t modes[] = { FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
					  FALLOC_FL_ZERO_RANGE, 0 };
	uint64_t off = pick_bytes(seed), len = pick_bytes(seed) + 1;

	switch (below(seed, 8)) {
	case 0:
		ask(c, MSG_setattr,
		    &(struct msg_setattr_req){ .ino = ino, .valid = SETATTR_SIZE, .size = off },
		    NULL);
		break;
	case 1:
	case 2:
		ask(c, MSG_fallocate,
		    &(struct msg_fallocate_req){
			    .ino = ino, .mode = modes[below(seed, 3)], .off = off, .len = len },
		    NULL);
		break;
	case 3:
		ask(c, MSG_copy_range,
		    &(struct msg_copy_range_req){
			    .from = other, .ino = ino, .off = off, .len = len },
		    NULL);
		break;
	default:
		write_filled(c, ino, off, len, (unsigned)below(seed, 256));
	}
}

static void change_attribute(struct client *c, uint64_t *seed, uint64_t ino)
{
	const char *name = below(seed, 2) ? "user.a" : "user.ab";
	const struct wire_blob value = { seed, (uint32_t)below(seed, 9) };

	if (!below(seed, 4))
		ask(c, MSG_setattr,
		    &(struct msg_setattr_req){ .ino = ino,
					       .valid = SETATTR_MODE | SETATTR_UID,
					       .mode = (uint32_t)below(seed, 010000),
					       .uid = (uint32_t)below(seed, 3) },
		    NULL);
	else if (!below(seed, 8))
		ask(c, MSG_set_flags,
		    &(struct msg_set_flags_req){ .ino = ino,
						 .flags = below(seed, 2) ? ATTR_APPEND_ONLY : 0 },
		    NULL);
	else if (below(seed, 3))
		ask(c, MSG_setxattr,
		    &(struct msg_setxattr_req){ .ino = ino, .attr_name = name, .value = value },
		    NULL);
	else
		ask(c, MSG_removexattr,
		    &(struct msg_removexattr_req){ .ino = ino, .attr_name = name }, NULL);
}

static void make_something(struct client *c, uint64_t *seed, uint64_t dir, const char *name)
{
	switch (below(seed, 6)) {
	case 0:
		ask(c, MSG_symlink,
		    &(struct msg_symlink_req){
			    .parent = dir, .entry = name, .target = pick_name(seed) },
		    NULL);
		break;
	case 1:
	case 2:
		ask(c, MSG_mknod,
		    &(struct msg_mknod_req){ .parent = dir, .entry = name, .mode = S_IFDIR | 0755 },
		    NULL);
		break;
	default:
		make_file(c, dir, name);
	}
}

/* Many of these fail, as a rename of a directory into itself does. */
void change_at_random(struct client *c, uint64_t *seed)
{
	const uint64_t dir = pick_dir(c, seed), other_dir = pick_dir(c, seed);
	const char *name = pick_name(seed), *other_name = pick_name(seed);
	const struct wire_attr at = find(c, dir, name);
	const uint64_t what = below(seed, 16);

	if (!at.ino)
		make_something(c, seed, dir, name);
	else if (what < 2)
		ask(c, S_ISDIR(at.mode) ? MSG_rmdir : MSG_unlink,
		    &(struct msg_unlink_req){ .parent = dir, .entry = name }, NULL);
	else if (what < 4)
		ask(c, MSG_rename,
		    &(struct msg_rename_req){ .parent = dir,
					      .entry = name,
					      .new_parent = other_dir,
					      .new_entry = other_name },
		    NULL);
	else if (what < 5)
		ask(c, MSG_link,
		    &(struct msg_link_req){
			    .ino = at.ino, .parent = other_dir, .entry = other_name },
		    NULL);
	else if (what < 7)
		change_attribute(c, seed, at.ino);
	else if (S_ISREG(at.mode))
		change_file(c, seed, at.ino, find(c, other_dir, other_name).ino);
}

/* ---- what a tree has ---- */

struct digest {
	struct client *c;
	uint32_t id;
	uint64_t sum;
};

static void add(struct digest *d, const void *bytes, size_t len)
{
	d->sum = XXH3_64bits_withSeed(bytes, len, d->sum + 1);
}

static void add_attributes(struct digest *d, uint64_t ino)
{
	struct msg_listxattr_rep list;
	struct msg_getxattr_rep got;
	REPLY_SCOPE(names);
	REPLY_SCOPE(value);

	cr_assert_eq(ask_snapshot(d->c, d->id, MSG_listxattr,
				  &(struct msg_listxattr_req){ .ino = ino }, &list, &names),
		     0);
	for (size_t at = 0; at < list.names.len;
	     at += strlen((const char *)list.names.p + at) + 1) {
		struct msg_getxattr_req req = { .ino = ino,
						.attr_name = (const char *)list.names.p + at };

		cr_assert_eq(ask_snapshot(d->c, d->id, MSG_getxattr, &req, &got, &value), 0);
		add(d, req.attr_name, strlen(req.attr_name));
		add(d, got.value.p, got.value.len);
	}
}

/* In pieces that begin inside blocks. */
static void add_contents(struct digest *d, const struct wire_attr *attr)
{
	struct msg_read_req req = { .ino = attr->ino, .len = 300001 };
	struct msg_read_rep rep;
	REPLY_SCOPE(bytes);

	for (; req.off < attr->size; req.off += req.len) {
		cr_assert_eq(ask_snapshot(d->c, d->id, MSG_read, &req, &rep, &bytes), 0);
		add(d, rep.data.p, rep.data.len);
	}
}

static void add_inode(struct digest *d, const struct wire_attr *attr)
{
	const uint64_t facts[] = { attr->mode, attr->nlink, attr->uid,
				   attr->size, attr->mtime, attr->flags & ATTR_PROTECTED };
	struct msg_readdir_req list = { .ino = attr->ino, .after = "", .max_bytes = 300 };
	char last[WIRE_NAME_MAX + 1];
	union op_reply rep = { 0 };
	REPLY_SCOPE(bytes);

	add(d, facts, sizeof(facts));
	add_attributes(d, attr->ino);
	if (S_ISREG(attr->mode))
		add_contents(d, attr);
	if (S_ISLNK(attr->mode)) {
		cr_assert_eq(ask_snapshot(d->c, d->id, MSG_readlink,
					  &(struct msg_readlink_req){ .ino = attr->ino }, &rep,
					  &bytes),
			     0);
		add(d, rep.readlink.target, strlen(rep.readlink.target));
	}
	while (S_ISDIR(attr->mode) && !rep.readdir.eof) {
		struct wire_attr child;
		const char *name;

		cr_assert_eq(ask_snapshot(d->c, d->id, MSG_readdir, &list, &rep, &bytes), 0);
		while (fileop_next_entry(&rep.readdir.entries, &child, &name) > 0) {
			add(d, name, strlen(name));
			add_inode(d, &child);
			snprintf(last, sizeof(last), "%s", name);
			list.after = last;
		}
	}
}

uint64_t tree_digest(struct client *c, uint32_t id)
{
	struct digest d = { c, id, 0 };
	struct msg_getattr_rep root;
	REPLY_SCOPE(bytes);

	cr_assert_eq(ask_snapshot(c, id, MSG_getattr,
				  &(struct msg_getattr_req){ .ino = INODE_ROOT }, &root, &bytes),
		     0);
	add_inode(&d, &root.attr);
	return d.sum;
}

size_t nr_snapshot_keys(const struct client *c)
{
	VIEW_SCAN(s, store_view(primary_of(c)->store), KEY_KIND(0), VIEW_TO_END);
	struct inode in;
	size_t nr = 0;

	while (view_next(&s)) {
		char kind = *(const char *)s.at.key;

		nr += kind == META_VERSION || kind == META_VERSION_INDEX || kind == META_PENDING ||
		      (kind == META_INODE && !inode_decode(s.number, s.at.val, s.at.vlen, &in) &&
		       in.flags & INODE_HIDDEN);
	}
	return nr;
}
