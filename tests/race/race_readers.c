/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Many callers read files that others write, over a cache that is much too small, and the server ends in the middle of it. For TSan;
 * it checks the answers in any build. Version V of a file ends with BLOCK bytes of the value V, and has the size FAR + V + BLOCK.
 */
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/inode/inode.h"
#include "tests/lib/lone_server.h"

enum { FILES = 40, WRITERS = 2, CALLERS = 24, ROUNDS = 3, WRITES = 50, FAR = 8192, BLOCK = 160 << 10, VERSIONS = 256 };

struct file {
	char name[8];
	uint64_t ino;
	unsigned written; /* the last version of which the write was answered */
};

struct caller {
	uint32_t slot;
	enum msg_type type;
	struct file *file;
	unsigned at_least; /* the version when it asked */
};

static struct lone_server server = { .readers = 4, .cache_bytes = 4096, .session = 1 };
static struct file files[FILES];
static unsigned nr_writes;
static bool stopping;
static uint8_t block[BLOCK];

/* LevelDB reads its newest keys without a lock, by atomics that TSan does not see in a library that was built without it. */
const char *__tsan_default_suppressions(void);
const char *__tsan_default_suppressions(void)
{
	/* LevelDB reads them through our comparator, and that stack shows no frame of the library. */
	return "race:libleveldb.so\nrace:^Compare$\n";
}

static void check_size(const struct caller *c, uint64_t size)
{
	if (size < FAR + BLOCK + c->at_least)
		errx(1, "%s of %s: stale", msg_info((uint16_t)c->type)->name, c->file->name);
}

static void check_contents(const struct caller *c, struct wire_blob data)
{
	check_size(c, FAR + data.len);
	memset(block, (int)(data.len - BLOCK), BLOCK);
	if (memcmp((const uint8_t *)data.p + data.len - BLOCK, block, BLOCK))
		errx(1, "read of %s: torn", c->file->name);
}

static void ask(struct caller *c);

static void answered(void *ctx, int status, const void *rep)
{
	const union op_reply *p = rep;
	struct caller *c = ctx;

	if (stopping)
		return;
	if (status)
		errx(1, "%s: %s", msg_info((uint16_t)c->type)->name, strerror(-status));
	if (c->type == MSG_lookup)
		check_size(c, p->lookup.attr.size);
	else if (c->type == MSG_getattr)
		check_size(c, p->getattr.attr.size);
	else if (c->type == MSG_read)
		check_contents(c, p->read.data);
	else if (c->type == MSG_write)
		c->file->written++, nr_writes++;
	ask(c);
}

static union op_request write_of(const struct file *f, unsigned version)
{
	if (version >= VERSIONS)
		errx(1, "%s: too many versions", f->name);
	return (union op_request){ .write = { .ino = f->ino, .off = FAR + version, .data = { memset(block, (int)version, BLOCK), BLOCK } } };
}

/* Each file has one writer. */
static void ask(struct caller *c)
{
	static const enum msg_type reads[] = { MSG_lookup, MSG_getattr, MSG_readdir, MSG_read };
	union op_request q;

	c->type = c->slot < WRITERS ? MSG_write : reads[random() % 4];
	c->file = &files[c->slot < WRITERS ? random() % (FILES / WRITERS) * WRITERS + c->slot : random() % FILES];
	c->at_least = c->file->written;
	if (c->type == MSG_lookup)
		q.lookup = (struct msg_lookup_req){ .parent = INODE_ROOT, .entry = c->file->name };
	else if (c->type == MSG_getattr)
		q.getattr = (struct msg_getattr_req){ .ino = c->file->ino };
	else if (c->type == MSG_readdir)
		q.readdir = (struct msg_readdir_req){ .ino = INODE_ROOT, .after = c->file->name, .max_bytes = 1024 };
	else if (c->type == MSG_read)
		q.read = (struct msg_read_req){ .ino = c->file->ino, .off = FAR, .len = VERSIONS + BLOCK };
	else
		q = write_of(c->file, c->file->written + 1);
	lone_server_call(&server, c->slot, c->type, q, answered, c);
}

/* A write that the last end has cut off may have happened. */
static void find_files(void)
{
	for (struct file *f = files; f < files + FILES; f++) {
		struct wire_attr attr;

		snprintf(f->name, sizeof(f->name), "%d", (int)(f - files) % FILES);
		attr = LONE_DO(&server, create, .parent = INODE_ROOT, .entry = f->name, .mode = 0100644).attr;
		f->ino = attr.ino;
		if (attr.size)
			f->written = (unsigned)(attr.size - FAR - BLOCK);
		else
			lone_server_do(&server, MSG_write, write_of(f, 0));
	}
}

int main(void)
{
	static struct caller callers[CALLERS];
	char dir[] = "/tmp/cfs-readers.XXXXXX";

	server.dir = mkdtemp(dir);
	if (!server.dir)
		err(1, "%s", dir);
	for (unsigned round = 1; round <= ROUNDS; round++) {
		lone_server_start(&server);
		find_files();
		stopping = false;
		for (uint32_t i = 0; i < CALLERS; i++) {
			callers[i].slot = i;
			ask(&callers[i]);
		}
		while (nr_writes < round * WRITES)
			uv_run(&server.loop, UV_RUN_ONCE);
		stopping = true;
		lone_server_stop(&server);
	}
	lone_server_remove(dir);
	return 0;
}
