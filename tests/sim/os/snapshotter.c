/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An administrator who takes and removes snapshots. Like `cfs snapshot`, he repeats a command until
 * he knows its outcome. At the end he removes all, and nothing of them may stay on any replica.
 */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/store/intent_file.h"
#include "fs/snapshot/versions.h"
#include "tests/sim/oracle/snapshots.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"
#include "wire/snapshot.h"

enum { SNAPSHOTTER = SIM_CLIENT(MACHINES_MAX) + 5 + SIM_NODES, FILES_PORT = 7481 };
static_assert(SNAPSHOTTER < WORLD_PROCS_MAX, "the administrator has a process");
enum { CONNECT_MS = 300, ANSWER_MS = 1500, AGAIN_MS = 40, LOOK_MS = 5, FIRST_MS = 500 };
enum { KEPT_MAX = 7, HURRY_MS = 15, AMBUSH_US = 12000, STALL_US = 40000, FREEING_MS = 30000 };
/* The chances of a command at each look. Programs hurry when a fault is near. */
enum { CALM_PPM = 15000, HURRY_PPM = 100000, AMBUSH_PPM = 300000 };

struct snapshotter {
	struct process p;
	struct run *run;
	uv_loop_t loop;
	uv_timer_t timer;
	struct rpc *rpc;
	struct rpc_conn *conn;

	uint64_t kept[KEPT_MAX], last_guid;
	unsigned nr_kept, nr_wanted;
	bool removes_all;

	/* The command under way. */
	uint64_t guid; /* 0: there is none */
	enum snapshot_action action;
};

/* Each seed runs in a process of its own. NULL: this one takes no snapshots. */
static struct snapshotter *admin;

static struct disk_file *backing_files(const struct node *n)
{
	return disk_lookup(node_replica_dir(n, SIM_FS), "data");
}

/* ---- commands ---- */

static void look(uv_timer_t *t);

static void look_after(unsigned ms)
{
	uv_timer_start(&admin->timer, look, ms, 0);
}

/* These say that a node or its disk is in trouble, or that the cluster is not ready. */
static bool is_passing(int status)
{
	const struct scenario *sc = &admin->run->scenario;

	if (status == -EIO || status == -ENOSPC)
		return sc->disks || sc->full;
	if (status == -EPROTONOSUPPORT || status == -EAGAIN)
		return !sc->is_upgraded;
	return status == -EREMCHG || status == -ETIMEDOUT || status == -ECONNRESET ||
	       status == -ECANCELED;
}

static void answered(void *ctx, int status, const void *rep)
{
	const bool creates = admin->action == SNAPSHOT_CREATE;

	(void)ctx, (void)rep;
	world_log(admin->p.w, SNAPSHOTTER, "%s snapshot %" PRIu64 ": %d",
		  creates ? "create" : "remove", admin->guid, status);
	look_after(status ? AGAIN_MS : LOOK_MS);
	if (is_passing(status))
		return;
	/* With ENOENT an earlier attempt has removed it, which need not be durable yet. */
	if (!status)
		snapshots_note(admin->guid, creates ? CREATION_DONE : REMOVAL_DONE);
	else if (creates || status != -ENOENT)
		sim_fail(&admin->run->sim, "snapshot %" PRIu64 " cannot be %s: %s", admin->guid,
			 creates ? "taken" : "removed", strerror(-status));
	if (creates)
		admin->kept[admin->nr_kept++] = admin->guid;
	admin->guid = 0;
}

static void ask(struct rpc_conn *conn, enum snapshot_action action, uint64_t guid, rpc_done done)
{
	char name[SNAPSHOT_NAME_MAX + 1];
	struct msg_snapshot_control_req req = { .fs = SIM_FS,
						.epoch = admin->run->config->fs[0].epoch,
						.action = (uint8_t)action,
						.name = name,
						.guid = guid };

	snprintf(name, sizeof(name), "%" PRIu64, guid);
	snapshots_note(guid, action == SNAPSHOT_CREATE ? CREATION_ASKED : REMOVAL_ASKED);
	if (!rpc_call(conn, MSG_snapshot_control, &req, ANSWER_MS, done, NULL))
		uv_timer_stop(&admin->timer);
}

static void up(void *ctx, struct rpc_conn *conn)
{
	(void)ctx;
	ask(conn, admin->action, admin->guid, answered);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)ctx, (void)err;
	if (admin->conn != conn)
		return;
	admin->conn = NULL;
	look_after(AGAIN_MS);
}

/* ---- which and when ---- */

/* Chance would rarely let the overwrites survive on all disks, and the records before them on none.
 */
static void black_out(void *run)
{
	struct run *r = run;
	const bool keeps_only_data = world_chance(&r->sim.world, 400000);

	for (unsigned i = 0; i < SIM_NODES && !r->over; i++) {
		struct disk *d = r->nodes[i]->disk;

		if (keeps_only_data)
			disk_walk(backing_files(r->nodes[i]), disk_sync);
		d->loses_all = keeps_only_data;
		node_lose_power(r->nodes[i], world_between(&r->sim.world, 10 * MS, 100 * MS));
	}
}

/* Syncs are too short for much to happen during them, unless they hang. */
static void stall_syncs(void *run)
{
	struct run *r = run;
	struct world *w = &r->sim.world;
	const uint64_t us = world_between(w, 0, STALL_US);

	for (unsigned i = 0; i < SIM_NODES && !r->over; i++) {
		r->nodes[i]->disk->stuck = DISK_SYNC;
		r->nodes[i]->disk->stuck_until = w->now + us;
	}
	programs_burst(r, us);
	world_after(w, 0, us, black_out, r, NULL);
}

static void stir(struct run *r)
{
	struct world *w = &r->sim.world;

	if (r->scenario.snapshot_ambush || world_chance(w, 500000))
		programs_burst(r, HURRY_MS * MS);
	if (r->scenario.snapshot_ambush && run_is_whole(r) &&
	    world_chance(w, admin->action == SNAPSHOT_REMOVE ? 2 * AMBUSH_PPM : AMBUSH_PPM))
		world_after(w, 0,
			    admin->action == SNAPSHOT_REMOVE ? 0 : world_between(w, 0, AMBUSH_US),
			    stall_syncs, r, NULL);
}

static void begin_removal(void)
{
	/* Only the removal of the newest changes what has to be saved. */
	const size_t newest = admin->nr_kept - 1, i = world_chance(admin->p.w, 500000) ?
							      newest :
							      world_between(admin->p.w, 0, newest);

	admin->action = SNAPSHOT_REMOVE;
	admin->guid = admin->kept[i];
	memmove(admin->kept + i, admin->kept + i + 1, (newest - i) * sizeof(admin->kept[0]));
	admin->nr_kept--;
}

static void choose_command(struct run *r)
{
	struct world *w = &r->sim.world;

	if (r->over || admin->last_guid + 1 == SNAPSHOT_GUIDS) {
		if (admin->removes_all && admin->nr_kept)
			begin_removal();
		return;
	}
	if (!world_chance(w, w->now < r->hurry_until ? HURRY_PPM : CALM_PPM))
		return;
	if (admin->nr_kept == admin->nr_wanted || (admin->nr_kept && world_chance(w, 250000))) {
		begin_removal();
	} else {
		admin->action = SNAPSHOT_CREATE;
		admin->guid = ++admin->last_guid;
	}
	stir(r);
}

static void look(uv_timer_t *t)
{
	static const struct rpc_conn_events events = { up, down };

	(void)t;
	rpc_conn_close(TAKE_PTR(admin->conn));
	if (!admin->guid)
		choose_command(admin->run);
	look_after(admin->guid ? 2 * CONNECT_MS : LOOK_MS);
	if (admin->guid)
		rpc_connect(admin->rpc, node_server(admin->run)->host, FILES_PORT, CONNECT_MS,
			    &events, NULL, &admin->conn);
}

static void snapshotter_main(void *arg)
{
	struct rpc_self self = { admin->run->config->cluster_id, admin->p.node_id, RPC_ROLE_CLIENT,
				 "snapshotter" };
	int r = uv_loop_init(&admin->loop);

	(void)arg;
	if (!r)
		r = rpc_new(&admin->loop, &self, NULL, &admin->rpc);
	assert(!r);
	uv_timer_init(&admin->loop, &admin->timer);
	look_after(FIRST_MS);
	uv_run(&admin->loop, UV_RUN_DEFAULT);
}

void snapshotter_start(struct run *r)
{
	struct world *w = &r->sim.world;

	admin = calloc(1, sizeof(*admin));
	assert(admin);
	admin->run = r;
	admin->nr_wanted = (unsigned)world_between(w, 1, KEPT_MAX);
	admin->p = (struct process){ .w = w,
				     .links = r->links,
				     .proc = SNAPSHOTTER,
				     .node_id = 1,
				     .host = r->nodes[0]->host };
	world_start(w, SNAPSHOTTER);
	task_start(&admin->p, snapshotter_main, NULL);
}

/* ---- the end ---- */

WRAPS(snapshot_table_doubt);
int __wrap_snapshot_table_doubt(const struct fs_view *view, struct txn *txn)
{
	((struct node *)os_self)->run->has_doubted_snapshots |= snapshot_table_has_any(view);
	return __real_snapshot_table_doubt(view, txn);
}

/* A removal that got ENOENT may have been lost with the power afterwards. */
static void recall_kept(const struct snapshot_table *t)
{
	for (size_t i = 0; i < t->nr && admin->nr_kept < KEPT_MAX; i++)
		if (t->all[i].state == SNAPSHOT_READY)
			admin->kept[admin->nr_kept++] = t->all[i].guid;
}

static bool is_freeing(const struct node *n)
{
	struct snapshot_table t;

	if (snapshot_table_load(store_view(n->store), &t) < 0)
		return false;
	for (size_t i = 0; i < t.nr; i++)
		if (t.all[i].state != SNAPSHOT_READY)
			return true;
	return false;
}

bool snapshotter_is_through(void)
{
	return !admin ||
	       (!admin->guid && run_is_whole(admin->run) && !is_freeing(admin->run->nodes[0]));
}

static bool has_stray_file(const struct fs_view *view, const struct disk_file *dir)
{
	for (const struct disk_name *n = dir->names; n; n = n->next) {
		const uint64_t ino = strtoull(n->name, NULL, 16);
		struct inode in;

		if (n->file->is_dir ? has_stray_file(view, n->file) :
				      ino > INTENT_INO && inode_load(view, ino, &in) < 0)
			return true;
	}
	return false;
}

/* NULL: nothing. */
static const char *find_leftover(const struct node *n)
{
	struct fs_view view = *store_view(n->store);
	VIEW_SCAN(s, &view, KEY_KIND(0), VIEW_TO_END);
	struct snapshot_table t;
	struct inode in;

	view.admit = NULL;
	if (!snapshot_table_load(&view, &t) && t.nr)
		return "a snapshot";
	while (view_next(&s)) {
		const char kind = *(const char *)s.at.key;

		if (kind == META_VERSION || kind == META_VERSION_INDEX || kind == META_PENDING)
			return "a key of a snapshot";
		if (kind == META_INODE && !inode_decode(s.number, s.at.val, s.at.vlen, &in) &&
		    in.flags & INODE_HIDDEN)
			return "a hidden inode";
	}
	if (s.err)
		return "unreadable keys";
	return has_stray_file(&view, backing_files(n)) ? "a backing file without an inode" : NULL;
}

void snapshotter_remove_all(struct run *r)
{
	struct world *w = &r->sim.world;
	const uint64_t until = w->now + FREEING_MS * MS;
	struct snapshot_table t;

	if (!admin || r->sim.failed || snapshot_table_load(store_view(r->nodes[0]->store), &t) < 0)
		return;
	admin->removes_all = true;
	admin->nr_kept = 0;
	recall_kept(&t);
	for (unsigned i = 0; i < SIM_NODES && !r->sim.failed;) {
		const char *left = r->nodes[i]->is_in_sync ? find_leftover(r->nodes[i]) :
							     "no replica";

		if (!left)
			i++;
		else if (w->now > until)
			sim_fail(&r->sim, "all snapshots are removed, and node%u has %s", i + 1,
				 left);
		else
			world_run(w, w->now + 100 * MS);
	}
	while (admin->guid && w->now < until)
		world_run(w, w->now + LOOK_MS * MS);
}
