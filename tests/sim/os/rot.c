/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Bit rot: disks flip bits in backing files, and an administrator starts scrubs. One node's disk
 * never rots, so no program may notice. In the end a last scrub must leave every replica right.
 *
 * In an outage or a blackout, bits flip only at the worst moment, and each block stays good on one
 * node that has lost power.
 */
#include <assert.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/replica/repair.h"
#include "cfsd/replica/resync_prepare.h"
#include "cfsd/store/checksum.h"
#include "cfsd/store/dirty.h"
#include "cfsd/store/intent_file.h"
#include "fs/inode/inode.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"
#include "wire/scrub.h"

enum { SCRUBBER = SIM_CLIENT(MACHINES_MAX) + 3 + SIM_NODES, FILES_PORT = 7481 };
enum { CONNECT_MS = 1000, ANSWER_MS = 2000, AGAIN_MS = 100, FILES_MAX = 64, AMBUSH_MS = 20 };

struct rot {
	struct process p;
	struct run *run;
	uv_loop_t loop;
	uv_timer_t timer;
	struct rpc *rpc;
	struct rpc_conn *conn;
	unsigned nodes; /* a bit for each whose disk rots */
	enum scrub_action action; /* of the call under way */
	enum { STORM, LAST_STOPPED, LAST_STARTED, LAST_CLEAN } phase;
	struct disk_file *files[FILES_MAX];
	size_t nr_files;
	uint64_t ambush_us; /* of rot_ambush_write(); 0: that has struck */
	uint64_t exposed_us; /* when a node last saved a row with CHECKSUM_BAD */
	struct extent last_change; /* of the primary, since the outage began */
	struct node *dark; /* of an outage, until it begins its resync */
};

/* Each seed runs in a process of its own. NULL: no disk rots in this one. */
static struct rot *rot;

/* ---- the disks ---- */

bool rot_strikes(const struct node *n)
{
	return rot && rot->nodes >> (n->p.node_id - 1) & 1;
}

struct node *rot_some_node(struct run *r)
{
	struct node *n;

	do
		n = r->nodes[world_between(&r->sim.world, 0, SIM_NODES - 1)];
	while (!rot_strikes(n));
	return n;
}

static void list_backing_file(struct disk_file *f)
{
	const char *name = strrchr(f->path, '/');

	if (!f->is_dir && f->size && strstr(f->path, "/fs/1/data/") &&
	    strtoull(name + 1, NULL, 16) > INTENT_INO && rot->nr_files < FILES_MAX)
		rot->files[rot->nr_files++] = f;
}

/* Flips a bit in the first byte from OFF up to END that is not zero. */
static void flip_bit(struct disk_file *f, uint64_t off, uint64_t end)
{
	struct disk *d = f->disk;
	uint8_t byte = 0;

	/* A hole is on no disk, and cannot rot. */
	while (off < end && disk_read(f, &byte, 1, off) && !byte)
		off++;
	if (!byte)
		return;
	byte ^= (uint8_t)(1 << world_between(d->w, 0, 7));
	disk_write(f, &byte, 1, off);
	world_log(d->w, d->node, "disk: a bit flips in %s at %" PRIu64, f->path, off);
}

static void list_backing_files(const struct node *n)
{
	rot->nr_files = 0;
	disk_walk(n->disk->root, list_backing_file);
}

void rot_flip_bit(struct run *r)
{
	struct world *w = &r->sim.world;
	struct disk_file *f;

	if (r->scenario.outage || r->scenario.plot)
		return;
	list_backing_files(rot_some_node(r));
	if (!rot->nr_files)
		return;
	f = rot->files[world_between(w, 0, rot->nr_files - 1)];
	flip_bit(f, world_between(w, 0, f->size - 1), f->size);
}

/* ---- damage that meets a power loss ---- */

/* N's file of the same path, if its block at OFF has these BYTES. */
static struct disk_file *find_twin(const struct node *n, const struct disk_file *f, uint64_t off,
				   const uint8_t *bytes)
{
	_cleanup_free_ char *path = strdup(f->path + 1);
	struct disk_file *twin = n->disk->root;
	uint8_t theirs[BLOCK_SIZE] = { 0 };

	for (char *rest = path; twin && rest;)
		twin = disk_find(twin, strsep(&rest, "/"));
	return twin && disk_read(twin, theirs, BLOCK_SIZE, off) &&
			       !memcmp(theirs, bytes, BLOCK_SIZE) ?
		       twin :
		       NULL;
}

static uint64_t inode_of(const struct disk_file *f)
{
	return strtoull(strrchr(f->path, '/') + 1, NULL, 16);
}

/* Damages the block at OFF, which has these BYTES, on all nodes but GOOD. */
static void damage_twins(const struct disk_file *f, uint64_t off, const uint8_t *bytes,
			 const struct node *good)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		struct disk_file *twin = find_twin(good->run->nodes[i], f, off, bytes);

		if (!twin || twin->disk == good->disk)
			continue;
		/* A replica can correct a single bit by itself. */
		flip_bit(twin, off, off + BLOCK_SIZE);
		flip_bit(twin, off + 1, off + BLOCK_SIZE);
	}
}

/* The disks may still agree about that block, but the node in the outage lacks its new version. */
static bool is_being_changed(uint64_t ino, uint64_t off)
{
	const struct extent *e = &rot->last_change;

	return e->ino == ino && e->off < off + BLOCK_SIZE && off < e->off + e->len;
}

/* Damages some blocks of N's file F on all nodes but GOOD, whose metadata reaches up to LSN. */
static void damage_file(struct node *n, const struct disk_file *f, const struct node *good,
			uint64_t lsn)
{
	uint64_t ino = inode_of(f);
	uint8_t bytes[BLOCK_SIZE];
	struct block_check check;
	struct inode in;

	if (inode_load_stored(store_view(n->store), ino, &in) < 0 || in.stamp.lsn > lsn)
		return;
	/* Bytes that are cut off are still on the disks, so equal blocks there may be different
	 * versions. */
	if (good == n && store_has_cuts(node_server(n->run)->store, ino))
		return;
	for (uint64_t off = 0; off < in.size; off += BLOCK_SIZE) {
		if (checksums_read_blocks(store_checksums(n->store), ino, off / BLOCK_SIZE, 1,
					  bytes, &check) < 0 ||
		    check.state != BLOCK_GOOD || !find_twin(good, f, off, bytes) ||
		    world_chance(n->p.w, 300000) || is_being_changed(ino, off))
			continue;
		damage_twins(f, off, bytes, good);
	}
}

void rot_after_recovery(struct node *n, const struct wire_logpos *survived)
{
	if (!rot || n->run->scenario.plot != PLOT_BLACKOUT)
		return;
	list_backing_files(n);
	for (size_t i = 0; i < rot->nr_files; i++) {
		size_t other = (n->p.node_id + world_between(n->p.w, 0, 1)) % SIM_NODES;

		damage_file(n, rot->files[i], n->run->nodes[other], survived[other + 1].lsn);
	}
}

void rot_ambush_write(uint64_t from_us)
{
	rot->ambush_us = from_us;
}

/* The primary N is about to make the change E. */
static void ambush(struct node *n, const struct extent *e)
{
	const struct node *good = n->run->nodes[world_between(n->p.w, 0, SIM_NODES - 1)];
	const uint64_t block = e->off / BLOCK_SIZE, off = block * BLOCK_SIZE;
	uint8_t bytes[BLOCK_SIZE];
	struct block_check check;

	if (e->off == off || store_has_cuts(n->store, e->ino) ||
	    checksums_read_blocks(store_checksums(n->store), e->ino, block, 1, bytes, &check) < 0 ||
	    check.state != BLOCK_GOOD)
		return;
	list_backing_files(n);
	for (size_t i = 0; i < rot->nr_files; i++) {
		if (inode_of(rot->files[i]) == e->ino &&
		    find_twin(good, rot->files[i], off, bytes)) {
			damage_twins(rot->files[i], off, bytes, good);
			rot->ambush_us = 0;
		}
	}
}

static void maybe_ambush(struct volume *v)
{
	struct extent e;

	if (!rot || !rot->ambush_us || v->fs != SIM_FS ||
	    rot->p.w->now - rot->ambush_us > AMBUSH_MS * MS ||
	    extent_next(v->txn.extents.buf, v->txn.extents.len, &(size_t){ 0 }, &e) <= 0)
		return;
	os_self->is_watched = true;
	ambush(rot->run->nodes[os_self->node_id - 1], &e);
	os_self->is_watched = false;
}

WRAPS(checksum_row_save);
int __wrap_checksum_row_save(const struct checksums *c, const struct checksum_row *row,
			     struct batch *b)
{
	for (size_t i = 0; rot && i < CHUNK_BLOCKS; i++)
		if (row->sums[i] == CHECKSUM_BAD)
			rot->exposed_us = rot->p.w->now;
	return __real_checksum_row_save(c, row, b);
}

bool rot_has_exposed_block(unsigned within_ms)
{
	return rot->p.w->now <= rot->exposed_us + within_ms * MS;
}

static void begin_outage(void *arg)
{
	struct run *r = arg;

	if (r->over || !run_is_whole(r))
		return;
	rot->dark = rot_some_node(r);
	node_lose_power(rot->dark, world_between(&r->sim.world, 1 * MS, 1000 * MS));
}

WRAPS(resync_prepare_store);
int __wrap_resync_prepare_store(struct volume *v)
{
	struct node *n = (struct node *)os_self;

	if (rot && rot->dark && rot->dark->disk == n->disk && v->fs == SIM_FS) {
		rot->dark = NULL;
		n->p.is_watched = true;
		list_backing_files(n);
		for (size_t i = 0; i < rot->nr_files; i++)
			damage_file(n, rot->files[i], n, UINT64_MAX);
		n->p.is_watched = false;
	}
	if (v->distrust && breaks_on(BLOCKS_DISCARDED))
		v->is_unusable = v->may_discard = true;
	return __real_resync_prepare_store(v);
}

/* ---- the administrator ---- */

static bool is_clean(json_t *report)
{
	static const char *const bad[] = { "blocks_lost", "blocks_in_conflict",
					   "metadata_differences" };

	/* The replica that it has missed may have had the only good bytes. */
	if (json_integer_value(json_object_get(report, "incomplete_steps")))
		return false;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		if (json_integer_value(json_object_get(report, bad[i])))
			sim_fail(&rot->run->sim, "a scrub reports %s", bad[i]);
	return !json_integer_value(json_object_get(report, "blocks_unrepaired"));
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_scrub_control_rep *rep = msg;
	json_t *state = status ? NULL : json_loadb(rep->state.p, rep->state.len, 0, NULL);

	(void)ctx;
	if (!state)
		return;
	if (rot->action == SCRUB_STOP)
		rot->phase = LAST_STOPPED;
	else if (rot->action == SCRUB_START && rot->phase == LAST_STOPPED)
		rot->phase = LAST_STARTED;
	else if (rot->phase == LAST_STARTED && json_is_null(json_object_get(state, "running")))
		rot->phase = is_clean(json_object_get(state, "last")) ? LAST_CLEAN : LAST_STOPPED;
	json_decref(state);
}

/* A scrub that began in the storm may have passed a block before it rotted. */
static enum scrub_action next_action(void)
{
	if (rot->phase == STORM && rot->run->over)
		return SCRUB_STOP;
	if (rot->phase == STORM)
		return world_chance(rot->p.w, 100000) ? SCRUB_START : SCRUB_QUERY;
	return rot->phase == LAST_STOPPED ? SCRUB_START : SCRUB_QUERY;
}

static void up(void *ctx, struct rpc_conn *conn)
{
	struct msg_scrub_control_req req = { .fs = SIM_FS, .epoch = rot->run->config->fs[0].epoch };

	rot->action = next_action();
	req.action = (uint8_t)rot->action;
	rpc_call(conn, MSG_scrub_control, &req, ANSWER_MS, answered, ctx);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)ctx, (void)err;
	if (rot->conn == conn)
		rot->conn = NULL;
}

static void ask(uv_timer_t *t)
{
	static const struct rpc_conn_events events = { up, down };

	rpc_conn_close(rot->conn);
	rot->conn = NULL;
	if (rot->phase == LAST_CLEAN)
		return;
	rpc_connect(rot->rpc, node_server(rot->run)->host, FILES_PORT, CONNECT_MS, &events, NULL,
		    &rot->conn);
	uv_timer_start(t, ask, AGAIN_MS, 0);
}

static void scrubber_main(void *arg)
{
	struct rpc_self self = { rot->run->config->cluster_id, rot->p.node_id, RPC_ROLE_CLIENT,
				 "scrubber" };
	int r = uv_loop_init(&rot->loop);

	(void)arg;
	if (!r)
		r = rpc_new(&rot->loop, &self, NULL, &rot->rpc);
	assert(!r);
	uv_timer_init(&rot->loop, &rot->timer);
	uv_timer_start(&rot->timer, ask, AGAIN_MS, 0);
	uv_run(&rot->loop, UV_RUN_DEFAULT);
}

/* A node that dies must be the only one that rots, or a rotten replica could become the last. */
void rot_start(struct run *r)
{
	struct world *w = &r->sim.world;
	unsigned one = 1U << world_between(w, 0, SIM_NODES - 1);

	rot = calloc(1, sizeof(*rot));
	assert(rot);
	rot->run = r;
	rot->nodes = r->scenario.mishap ? one : ((1U << SIM_NODES) - 1) & ~one;
	if (r->scenario.outage || r->scenario.plot)
		rot->nodes = (1U << SIM_NODES) - 1;
	if (r->scenario.outage)
		world_after(w, 0, world_between(w, 2500 * MS, 4000 * MS), begin_outage, r, NULL);
	rot->p = (struct process){
		.w = w, .links = r->links, .proc = SCRUBBER, .node_id = 1, .host = r->nodes[0]->host
	};
	world_start(w, SCRUBBER);
	task_start(&rot->p, scrubber_main, NULL);
}

bool rot_is_through(void)
{
	return !rot || rot->phase == LAST_CLEAN;
}

/* ---- broken rules ---- */

static void ignore_block(void *ctx, uint64_t ino, uint64_t block, enum block_state state)
{
	(void)ctx, (void)ino, (void)block, (void)state;
}

WRAPS(checksums_read);
ssize_t __wrap_checksums_read(const struct checksums *c, uint64_t ino, void *buf, size_t len,
			      uint64_t off, checksum_found_fn *found, void *ctx)
{
	return __real_checksums_read(c, ino, buf, len, off,
				     breaks_on(CHECKSUM_IGNORED) ? ignore_block : found, ctx);
}

WRAPS(dirty_walk);
int __wrap_dirty_walk(struct dirty *d, dirty_fn *fn, void *ctx)
{
	return breaks_on(MARKS_IGNORED) ? 1 : __real_dirty_walk(d, fn, ctx);
}

WRAPS(dirty_note_extent);
int __wrap_dirty_note_extent(struct dirty *d, const struct trims *t, const struct extent *e,
			     struct batch *b)
{
	return breaks_on(WRITES_UNMARKED) ? 0 : __real_dirty_note_extent(d, t, e, b);
}

WRAPS(repair_holds_back);
bool __wrap_repair_holds_back(struct request *r)
{
	if (rot && rot->dark && r->v->fs == SIM_FS)
		extent_next(r->v->txn.extents.buf, r->v->txn.extents.len, &(size_t){ 0 },
			    &rot->last_change);
	maybe_ambush(r->v);
	return !breaks_on(UNDECIDED_SERVED) && __real_repair_holds_back(r);
}

WRAPS(repair_holds_back_job);
bool __wrap_repair_holds_back_job(struct volume *v)
{
	return !breaks_on(JOB_IGNORES_DAMAGE) && __real_repair_holds_back_job(v);
}
