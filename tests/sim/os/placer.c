/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An administrator who adds and removes copies, drains nodes, makes witnesses, and makes and destroys further filesystems, by the
 * message that `cfs fs` sends. When the storm is over he puts all back. The rules of cluster/lease/placement.h are watched, and broken, here.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/service/drive.h"
#include "cfsd/replica/verify.h"
#include "cluster/config/config_apply.h"
#include "cluster/config/config_rebuild.h"
#include "cluster/lease/placement.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { PLACER = SIM_CLIENT(MACHINES_MAX) + 1, CLUSTER_PORT = 7480, CONNECT_MS = 1000, ANSWER_MS = 10000, FURTHER_MAX = 9 };
/* An order that was given may still be carried out for so long (CLUSTER_PROPOSE_MS, and the way there). */
enum { LATE_MS = 4500 };

struct placer {
	struct process p;
	struct run *run;
	uv_loop_t loop;
	uv_timer_t timer;
	struct rpc *rpc;
	struct rpc_conn *conn;
	struct wire_writer order;
	size_t nr_fs_at_first;
	unsigned nr_named;
	uint64_t doubt_until; /* An order that has not been answered may still happen. */
};

static uint32_t between(struct placer *pl, uint32_t lo, uint32_t hi)
{
	return (uint32_t)world_between(pl->p.w, lo, hi);
}

static void want(struct placer *pl, const char *what, enum config_cmd type, const void *cmd, uint32_t fs, uint32_t node)
{
	world_log(pl->p.w, PLACER, "%s: filesystem %u, node %u", what, fs, node);
	config_cmd_encode(&pl->order, type, cmd);
}

/* ---- what he wants ---- */

/* The data volumes come behind all others. */
static size_t nr_visible(const struct config *c)
{
	return c->nr_fs - c->nr_volumes_made;
}

static void choose_further(struct placer *pl, const struct config *c, uint32_t node)
{
	size_t further = c->nr_fs - pl->nr_fs_at_first;
	uint32_t fs = further ? c->fs[nr_visible(c) - between(pl, 1, (uint32_t)further)].id : 0;
	char name[16];

	snprintf(name, sizeof(name), "further%u", pl->nr_named++);
	if (further < FURTHER_MAX && (!fs || between(pl, 0, 2)))
		want(pl, "make", CMD_fs_make, &(struct cmd_fs_make){ name, "root", node, .copies = (uint8_t)between(pl, 1, 3) }, 0, node);
	else if (between(pl, 0, 2))
		want(pl, "destroy", CMD_fs_destroy, &(struct cmd_fs_destroy){ fs }, fs, 0);
	else
		want(pl, "rename", CMD_fs_rename, &(struct cmd_fs_rename){ fs, name }, fs, 0);
}

static void choose_any(struct placer *pl, const struct config *c)
{
	uint32_t fs = between(pl, 0, 3) ? SIM_FS : c->fs[between(pl, 0, (uint32_t)c->nr_fs - 1)].id;
	uint32_t node = between(pl, 1, SIM_NODES), other = node % SIM_NODES + 1, kind = between(pl, 0, 10);
	uint8_t use = config_node_stores(c, node) ? (uint8_t)between(pl, NODE_DRAINED, NODE_WITNESS) : NODE_STORES;

	if (kind < 2)
		want(pl, node_use_name(use), CMD_node_set_use, &(struct cmd_node_set_use){ node, use }, 0, node);
	else if (kind < 4)
		want(pl, "add", CMD_fs_place, &(struct cmd_fs_place){ fs, .add = node }, fs, node);
	else if (kind < 6)
		want(pl, "remove", CMD_fs_place, &(struct cmd_fs_place){ fs, .remove = node }, fs, node);
	else if (kind < 7)
		want(pl, "exchange", CMD_fs_place, &(struct cmd_fs_place){ fs, other, node }, fs, node);
	else if (kind < 8)
		want(pl, "so many copies as the node's number", CMD_fs_set_copies, &(struct cmd_fs_set_copies){ fs, (uint8_t)node }, fs, node);
	else if (kind < 9 && c->level < CONFIG_REBUILD_LEVEL)
		want(pl, "raise the level", CMD_level_raise, &(struct cmd_level_raise){ CONFIG_REBUILD_LEVEL }, 0, 0);
	else if (kind < 9)
		want(pl, "rebuild after a second", CMD_rebuild_after, &(struct cmd_rebuild_after){ 1 }, 0, 0);
	else
		choose_further(pl, c, node);
}

/* The next order that puts something back, if anything is to be. */
static void choose_to_restore(struct placer *pl, const struct config *c)
{
	uint32_t last = c->fs[nr_visible(c) - 1].id;

	for (uint32_t node = 1; node <= SIM_NODES; node++)
		if (!config_node_stores(c, node))
			return want(pl, "stores", CMD_node_set_use, &(struct cmd_node_set_use){ node, NODE_STORES }, 0, node);
	if (c->nr_fs > pl->nr_fs_at_first)
		return want(pl, "destroy", CMD_fs_destroy, &(struct cmd_fs_destroy){ last }, last, 0);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (fs->nr_leaving)
			return want(pl, "add", CMD_fs_place, &(struct cmd_fs_place){ fs->id, fs->leaving[0] }, fs->id, fs->leaving[0]);
		if (fs->copies != SIM_NODES && !fs->is_data)
			return want(pl, "all copies", CMD_fs_set_copies, &(struct cmd_fs_set_copies){ fs->id, SIM_NODES }, fs->id, 0);
	}
}

/* ---- how he says it ---- */

static void answered(void *ctx, int status, const void *rep)
{
	struct placer *pl = ctx;

	(void)rep;
	world_log(pl->p.w, PLACER, "the answer is %d", status);
	if (status == -ECANCELED || status == -ECONNRESET || status == -ETIMEDOUT || status == -EHOSTUNREACH || status == -ESHUTDOWN)
		pl->doubt_until = pl->p.w->now + LATE_MS * MS;
}

static void up(void *ctx, struct rpc_conn *conn)
{
	struct placer *pl = ctx;

	rpc_call(conn, MSG_order, &(struct msg_order_req){ { pl->order.buf, (uint32_t)pl->order.len } }, ANSWER_MS, answered, pl);
}

static void down(void *ctx, struct rpc_conn *conn, int err)
{
	struct placer *pl = ctx;

	(void)err;
	if (pl->conn == conn)
		pl->conn = NULL;
}

static void order(uv_timer_t *t)
{
	static const struct rpc_conn_events events = { up, down };
	struct placer *pl = t->data;
	struct run *r = pl->run;

	rpc_conn_close(TAKE_PTR(pl->conn));
	pl->order.len = 0;
	(r->over ? choose_to_restore : choose_any)(pl, r->config);
	if (pl->order.len)
		rpc_connect(pl->rpc, r->nodes[between(pl, 0, SIM_NODES - 1)]->host, CLUSTER_PORT, CONNECT_MS, &events, pl, &pl->conn);
	r->placed = r->over && !pl->order.len && pl->p.w->now >= pl->doubt_until;
	if (!r->placed)
		uv_timer_start(t, order, r->over ? 100 : between(pl, 30, 500), 0);
}

static void placer_main(void *arg)
{
	struct placer *pl = arg;
	struct rpc_self self = { pl->run->config->cluster_id, pl->p.node_id, RPC_ROLE_CLIENT, "placer" };
	int r = uv_loop_init(&pl->loop);

	if (!r)
		r = rpc_new(&pl->loop, &self, NULL, &pl->rpc);
	assert(!r);
	uv_timer_init(&pl->loop, &pl->timer);
	pl->timer.data = pl;
	uv_timer_start(&pl->timer, order, 1200, 0);
	uv_run(&pl->loop, UV_RUN_DEFAULT);
}

void placer_start(struct run *r)
{
	struct placer *pl = calloc(1, sizeof(*pl));

	assert(pl);
	pl->run = r;
	pl->nr_fs_at_first = r->config->nr_fs;
	pl->p = (struct process){ .w = &r->sim.world, .links = r->links, .proc = PLACER, .node_id = 1, .host = r->nodes[0]->host };
	wire_writer_init(&pl->order);
	world_start(&r->sim.world, PLACER);
	task_start(&pl->p, placer_main, pl);
}

static bool has_only_what_it_needs(const struct node *n)
{
	const struct disk_file *copies = disk_find(n->disk->root, "fs");

	for (const struct disk_name *name = copies ? copies->names : NULL; name; name = name->next)
		if (!config_fs_by_id(n->run->config, (uint32_t)atoi(name->name)))
			return false;
	return true;
}

bool placer_is_through(const struct run *r)
{
	for (unsigned i = 0; r->scenario.places && i < SIM_NODES; i++)
		if (!r->placed || !has_only_what_it_needs(r->nodes[i]))
			return false;
	return true;
}

/* ---- the rules ---- */

static struct run *run_here(void)
{
	return ((struct node *)os_self)->run;
}

/* The server's copy goes at once, and whoever else is a member serves. */
static void drop_last_copy(struct config *c)
{
	struct config_fs *fs = &c->fs[0];

	if (!config_fs_is_leaving(c, fs, fs->server) || fs->nr_in_sync > 1 || fs->nr_members < 2)
		return;
	apply_take_out(fs, fs->server);
	fs->server = fs->in_sync[0] = fs->members[0];
	fs->epoch++;
}

/* The simulation of the consensus alone has no nodes. */
WRAPS(config_apply);
int __wrap_config_apply(struct config *c, const void *cmd, size_t len, uint64_t index)
{
	_cleanup_config_ const struct config *before = os_self && (run_here()->scenario.places || run_here()->scenario.storage) ? config_copy(c) : NULL;
	int r = __real_config_apply(c, cmd, len, index);

	if (before && breaks_on(LAST_COPY_DROPPED) && c->nr_fs)
		drop_last_copy(c);
	if (before)
		shards_check_command(run_here(), before, c);
	for (const struct config_node *n = c->nodes; before && n < c->nodes + c->nr_nodes; n++) {
		for (const struct config_fs *fs = c->fs; n->use != NODE_STORES && fs < c->fs + c->nr_fs; fs++) {
			const struct config_fs *was = config_fs_by_id(before, fs->id);

			if (fs->want == n->id || (config_fs_is_member(fs, n->id) && !(was && config_fs_is_member(was, n->id))))
				sim_fail(&run_here()->sim, "%s is %s, and is to serve or copy %s", n->name, node_use_name(n->use), fs->name);
		}
	}
	return r;
}

WRAPS(config_node_stores);
bool __wrap_config_node_stores(const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	return __real_config_node_stores(c, node) || (breaks_on(WITNESS_SERVES) && n && n->use == NODE_WITNESS && os_self->proc != PLACER);
}

/* So many copies must be left in sync: as many as were asked for, if there are nodes for them. */
static size_t copies_owed(const struct config *c, const struct config_fs *fs)
{
	size_t nodes = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		nodes += n->use == NODE_STORES && !config_fs_is_leaving(c, fs, n->id);
	return nodes < fs->copies ? nodes : fs->copies;
}

WRAPS(placement_next);
struct placement_step __wrap_placement_next(struct placement *p, const struct config_fs *fs)
{
	struct placement_step step = __real_placement_next(p, fs);

	for (size_t i = 0; breaks_on(DRAINED_EARLY) && i < fs->nr_members; i++)
		if (fs->members[i] != fs->server && config_fs_is_leaving(p->c, fs, fs->members[i]))
			step = (struct placement_step){ PLACEMENT_DROP, fs->members[i] };
	if (step.what == PLACEMENT_DROP && config_fs_in_sync(fs, step.node) && fs->nr_in_sync <= copies_owed(p->c, fs))
		sim_fail(&run_here()->sim, "the copy of %s on node%u goes before its replacement is in sync", fs->name, step.node);
	return step;
}

WRAPS(drive_discard);
void __wrap_drive_discard(struct volume *v)
{
	struct node *n = (struct node *)os_self;
	const struct config_fs *fs = config_fs_by_id(n->run->config, v->fs);

	if (fs && config_fs_in_sync(fs, n->p.node_id))
		sim_fail(&n->run->sim, "%s removes its copy of %s, which is in sync", n->name, fs->name);
	if (v->fs == SIM_FS) {
		n->store = NULL;
		n->is_in_sync = false;
	}
	__real_drive_discard(v);
}

/* Now and then a disk keeps other bytes of a new copy than it was given, and says nothing. Only the root filesystem has contents here. */
WRAPS(verify_note_data);
int __wrap_verify_note_data(struct verify *vf, uint64_t ino, uint64_t off, const void *buf, size_t len)
{
	struct node *n = (struct node *)os_self;

	if (n->run->scenario.lying_disks && world_chance(n->p.w, 300000)) {
		_cleanup_free_ uint8_t *wrong = malloc(len);

		world_log(n->p.w, n->p.proc, "disk: other bytes are kept of inode %llu", (unsigned long long)ino);
		for (size_t i = 0; i < len; i++)
			wrong[i] = ~((const uint8_t *)buf)[i];
		store_data(n->store)->ops->write(store_data(n->store), ino, wrong, len, off);
		n->run->scenario.lying_disks = !n->run->over;
	}
	return __real_verify_note_data(vf, ino, off, buf, len);
}

WRAPS(verify_data);
int __wrap_verify_data(struct verify *vf, struct data *d)
{
	int r = __real_verify_data(vf, d);

	return r == -EILSEQ && breaks_on(COPY_UNVERIFIED) ? 0 : r;
}
