/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node's state directory goes back to a backup while the other two have everything. The seed
 * chooses the node, how the backup is taken, what of it is restored, what strikes the others, and
 * who returns first. This file also takes the place of cluster/identity/origin.c.
 */
#include <string.h>
#include <sys/param.h>

#include "cfsd/volume/volume.h"
#include "cluster/identity/origin.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"

enum { LOOK_MS = 2, WRITEBACK_MS = 1300, NOT_YET = -1, DONE = -2 };

enum method {
	STOPPED, /* cfsd has ended in order */
	SNAPSHOT, /* of one moment while it runs */
	TORN, /* while it runs, file by file: the backing files are older than the metadata */
};

static struct restore {
	unsigned step; /* 0: none is under way */
	uint32_t node;
	enum method method;
	bool by_files; /* so that the node can recognize it */
	struct disk *backup;
	uint64_t lsn; /* of the root filesystem in the backup */
	uint64_t volume_lsns[REPLICAS_MAX]; /* and of each data volume */
	size_t nr_calls; /* when more than that was committed */
	uint64_t until_us; /* an fsync is waited for */
} now;

static unsigned between(struct run *r, unsigned lo, unsigned hi)
{
	return (unsigned)world_between(&r->sim.world, lo, hi);
}

static struct node *victim(struct run *r)
{
	return r->nodes[now.node - 1];
}

/* ---- files ---- */

static void empty(struct disk_file *dir)
{
	while (dir->names) {
		char name[DISK_NAME_MAX];

		empty(dir->names->file);
		disk_remove(dir, strcpy(name, dir->names->name));
	}
}

static void copy_bytes(struct disk_file *from, struct disk_file *to)
{
	uint8_t page[DISK_PAGE];

	for (off_t at = 0; (at = disk_seek(from, (uint64_t)at, false)) >= 0; at += DISK_PAGE)
		disk_write(to, page, disk_read(from, page, sizeof(page), (uint64_t)at),
			   (uint64_t)at);
	disk_truncate(to, from->size);
}

/* TO becomes what FROM is, durably. */
static void copy(struct disk_file *from, struct disk_file *to, bool by_files)
{
	empty(to);
	to->is_copy = from->is_copy || by_files;
	if (!from->is_dir)
		copy_bytes(from, to);
	for (const struct disk_name *n = from->names; n; n = n->next)
		copy(n->file, disk_create(to, n->name, n->file->is_dir), by_files);
	disk_sync(to);
}

void restore_copy(struct disk *from, struct disk *to, const char *path, bool by_files)
{
	struct disk_file *source = disk_lookup(from->root, path),
			 *target = disk_lookup(to->root, path);

	if (source && target)
		copy(source, target, by_files);
}

void restore_wipe(struct disk *d, const char *path)
{
	struct disk_file *dir = disk_lookup(d->root, path);

	empty(dir);
	disk_sync(dir);
}

static struct disk_file *own_dir(const char *dir)
{
	const struct node *n = (struct node *)os_self;

	return disk_lookup(n->disk->root, dir + strlen(n->dir) + 1);
}

bool origin_is_elsewhere(const char *dir)
{
	return own_dir(dir) && own_dir(dir)->is_copy && !breaks_on(ORIGIN_IGNORED);
}

void origin_claim(const char *dir)
{
	if (own_dir(dir))
		own_dir(dir)->is_copy = false;
}

/* ---- data volumes ---- */

/* NULL unless FS is a data volume whose primary runs. */
static const struct volume *data_primary(struct run *r, const struct config_fs *fs)
{
	struct file_service *svc;

	if (!fs->is_data || !r->sim.world.procs[fs->server].up)
		return NULL;
	svc = r->nodes[fs->server - 1]->volume_services[replica_index(fs->id)];
	return svc ? volume_find(svc, fs->id) : NULL;
}

static void note_volume_positions(struct run *r)
{
	for (size_t i = 0; i < r->config->nr_fs; i++) {
		const struct volume *v = data_primary(r, &r->config->fs[i]);

		if (v)
			now.volume_lsns[replica_index(v->fs)] = repl_position(v->repl).lsn;
	}
}

/*
 * Marks each data volume that has changed since the backup, if no such change is noted as committed
 * yet. If the other nodes lose power now, the snapshot is served and the changes are lost (BACKUPS
 * in cfsd(8)).
 */
static void mark_hidden_restores(struct run *r)
{
	for (size_t i = 0; i < r->config->nr_fs; i++) {
		const struct volume *v = data_primary(r, &r->config->fs[i]);
		uint64_t backed_up = v ? now.volume_lsns[replica_index(v->fs)] : 0;

		if (v && v->rollback.noted.lsn <= backed_up + 1 &&
		    repl_position(v->repl).lsn > MAX(v->rollback.noted.lsn, backed_up))
			r->has_hidden_restore[replica_index(v->fs)] = true;
	}
}

/* ---- steps: each returns the milliseconds until the next one ---- */

static int work(struct run *r)
{
	unsigned ms = between(r, 30, 120);

	r->hurry_until = r->sim.world.now + ms * MS;
	return (int)ms;
}

static int await_whole(struct run *r)
{
	for (size_t i = 0; i < r->config->nr_fs; i++)
		if (r->config->fs[i].nr_in_sync < r->config->fs[i].copies)
			return NOT_YET;
	return run_is_whole(r) ? work(r) : NOT_YET;
}

static void back_up(struct node *n)
{
	world_log(n->p.w, n->p.proc, "is backed up, method %u", now.method);
	now.backup = disk_new(n->p.w, n->p.node_id);
	restore_copy(n->disk, now.backup, "", false);
}

static void back_up_stopped(struct node *n)
{
	back_up(n);
	node_kill(n, between(n->run, 1, 100) * MS);
}

static int begin_backup(struct run *r)
{
	now.node = between(r, 0, 1) ? node_server(r)->p.node_id : between(r, 1, SIM_NODES);
	now.method = (enum method)between(r, STOPPED, TORN);
	now.by_files = now.method == TORN || !between(r, 0, 3);
	if (now.method == STOPPED)
		node_stop(victim(r), back_up_stopped);
	else
		back_up(victim(r));
	return now.method == TORN ? work(r) : 0;
}

static int end_backup(struct run *r)
{
	if (now.method == TORN)
		restore_copy(victim(r)->disk, now.backup, "fs/1/meta", false);
	return now.backup ? 0 : NOT_YET;
}

/* Otherwise a backup that was taken while cfsd ran is of the present epoch. */
static int change_epoch(struct run *r)
{
	if (between(r, 0, 3))
		return 0;
	node_kill(r->nodes[between(r, 0, SIM_NODES - 1)], between(r, 1, 100) * MS);
	return LOOK_MS;
}

static int note_position(struct run *r)
{
	note_volume_positions(r);
	now.lsn = store_position(node_server(r)->store).lsn;
	return work(r);
}

/* The first record after the backup may only note that the backup itself is committed. */
static int await_commit(struct run *r)
{
	struct file_service *svc = node_server(r)->service;
	const struct volume *v = svc ? volume_find(svc, SIM_FS) : NULL;

	now.nr_calls = oracle_nr_calls();
	now.until_us = r->sim.world.now + WRITEBACK_MS * MS;
	return v && repl_committed(v->repl) > now.lsn + 1 ? work(r) : NOT_YET;
}

/*
 * If the others lose all that came after the backup, and the node cannot recognize it, nobody can
 * know. So something is synced first, or their kernels have had the time to write back.
 */
static int await_durable(struct run *r)
{
	if (!r->scenario.power || now.by_files)
		return 0;
	if (r->config->nr_fs == 1 && oracle_has_synced_since(now.nr_calls))
		return 0;
	if (r->sim.world.now < now.until_us)
		return NOT_YET;
	for (unsigned i = 0; i < SIM_NODES; i++)
		disk_walk(r->nodes[i]->disk->root, disk_sync);
	return 0;
}

static void strike_other(struct run *r, struct node *n, unsigned how)
{
	uint64_t down_us = between(r, 10, between(r, 0, 1) ? 100 : 1500) * MS;

	if (r->scenario.power && how > 1)
		node_lose_power(n, down_us);
	else if (how)
		node_kill(n, down_us);
}

static int restore(struct run *r)
{
	struct node *n = victim(r);
	bool all = between(r, 0, 2), together = between(r, 0, 2);
	unsigned how = between(r, 0, r->scenario.power ? 7 : 1);
	uint64_t down_us = between(r, 1, between(r, 0, 2) ? 100 : 1000) * MS;

	if (!run_is_whole(r))
		return NOT_YET;
	if (r->scenario.power && !now.by_files)
		mark_hidden_restores(r);
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (r->nodes[i] != n)
			strike_other(r, r->nodes[i], together ? how : between(r, 0, 2));
	if (between(r, 0, 2))
		node_kill(n, down_us);
	else
		node_lose_power(n, down_us);
	world_log(n->p.w, n->p.proc, "gets %s back, %s", all ? "its state directory" : "fs/",
		  now.by_files ? "file by file" : "as a snapshot");
	restore_copy(now.backup, n->disk, all ? "" : "fs", now.by_files);
	durable_forget(n->dir, now.node, all);
	shards_note_restore(r, now.node);
	return DONE;
}

static int (*const steps[])(struct run *r) = {
	await_whole,   begin_backup, end_backup,    change_epoch, await_whole,
	note_position, await_commit, await_durable, restore,
};

static void play(void *arg)
{
	struct run *r = arg;
	int ms = r->over ? DONE : steps[now.step - 1](r);

	if (ms == DONE) {
		now.step = 0;
		return;
	}
	now.step += ms != NOT_YET;
	world_after(&r->sim.world, 0, (ms == NOT_YET ? LOOK_MS : (unsigned)ms) * MS, play, r, NULL);
}

void restore_node(struct run *r)
{
	if (now.step)
		return;
	now = (struct restore){ .step = 1 };
	play(r);
}
