/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Once a second every node tells the leader how its disk and its filesystems are used. The leader keeps that for those who ask, and
 * balances by it if it may. None of it is in the log: the next leader has heard it all within a second. Cluster thread only.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "cluster/member/internal.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/worker.h"

enum { TELL_MS = 1000, KEEP_MS = 3500 };

/* ---- the leader ---- */

static void note(struct cluster *cl, uint32_t node, const struct wire_blob *rows)
{
	struct usage_of *of = BY_ID_ADD(cl->usages, cl->nr_usages, node);
	struct wire_reader r = { rows->p, (const uint8_t *)rows->p + rows->len };
	struct wire_usage u;

	if (!of)
		return;
	of->at_ms = cluster_now_ms();
	wire_writer_release(&of->rows);
	wire_writer_init(&of->rows);
	for (size_t i = 0; i < CONFIG_FS_MAX + NR_CLASSES && r.p != r.end && wire_get_usage(&r, &u) == 0; i++) {
		u.node = node;
		wire_put_usage(&of->rows, &u);
	}
}

/* A direct node tells more than its report has. */
void usage_note_report(struct cluster *cl, const struct wire_node_report *report)
{
	struct wire_writer w;
	struct wire_blob rows;

	if (lease_leader_alive(&cl->lease_leader, report->node, cluster_now_ms()))
		return;
	wire_writer_init(&w);
	wire_put_usage(&w, &(struct wire_usage){ .bytes = report->disk_bytes, .size = report->disk_size });
	rows = wire_blob_of(&w);
	note(cl, report->node, &rows);
	wire_writer_release(&w);
}

static struct wire_blob gather(struct cluster *cl, struct wire_writer *w)
{
	wire_writer_init(w);
	for (const struct usage_of *of = cl->usages; of < cl->usages + cl->nr_usages; of++)
		if (cluster_now_ms() < of->at_ms + KEEP_MS && !of->rows.err && of->rows.len)
			wire_put_bytes(w, of->rows.buf, of->rows.len);
	return (struct wire_blob){ w->buf, w->err ? 0 : (uint32_t)w->len };
}

static void serve_tell(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)rq;
	note(ctx, rpc_conn_peer(conn)->node_id, &((const struct msg_usage_tell_req *)msg)->rows);
}

static void serve_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	struct wire_writer w;
	struct msg_usage_get_rep rep = { gather(cl, &w) };

	(void)conn;
	(void)msg;
	rpc_reply(rq, cl->lease_leader.leading ? 0 : -EREMCHG, &rep);
	wire_writer_release(&w);
}

/* A move that was not recorded is proposed again when its filesystem has rested. */
static void make_move(struct cluster *cl, const struct balance_move *m)
{
	const struct config_fs *fs = config_fs_by_id(cl->applied, m->fs);

	log_info("balance", "%s: its %s moves to %s. %s", fs->name, m->why == BALANCE_DISK ? "copy" : "server",
		 config_node_by_id(cl->applied, m->to)->name, m->reason);
	if (m->why == BALANCE_DISK)
		propose_cmd(cl, CMD_fs_place, &(struct cmd_fs_place){ m->fs, m->to, m->from }, propose_ignore, NULL);
	else
		propose_cmd(cl, CMD_fs_want, &(struct cmd_fs_want){ m->fs, fs->epoch, m->to }, propose_ignore, NULL);
}

/* Empty without memory. */
static struct usages unpack_all(struct cluster *cl)
{
	struct usages all = { 0 };
	struct wire_writer w;
	struct wire_blob rows = gather(cl, &w);

	usages_unpack(&rows, &all);
	wire_writer_release(&w);
	return all;
}

static void balance(struct cluster *cl, uint64_t now)
{
	struct usages all = unpack_all(cl);
	struct balance_move m;

	if (balancer_step(&cl->balancer, cl->applied, &all, now, &m))
		make_move(cl, &m);
	free(all.v);
}

static void log_order(const struct config *c, const struct spreader_order *o)
{
	const struct cmd_fs_place *place = &o->cmd.place;

	if (o->type == CMD_fs_begin_spread)
		log_info("spread", "%s begins to spread: the cluster has more disks than it has replicas", config_fs_by_id(c, o->cmd.begin.fs)->name);
	else if (o->type == CMD_fs_choose_class)
		log_info("spread", "%s gets %s=%s: the cluster has SSDs and hard disks", config_fs_by_id(c, o->cmd.choose.fs)->name,
			 o->cmd.choose.setting == STORAGE_CLASS ? "class" : "data-class", disk_class_name(o->cmd.choose.value));
	else if (o->type == CMD_fs_place)
		log_info("spread", "%s: the replica on %s moves to %s, because %s", config_fs_by_id(c, place->fs)->name,
			 config_node_by_id(c, place->remove)->name, config_node_by_id(c, place->add)->name, o->reason);
}

static void spread_done(void *ctx, int status, uint32_t result)
{
	struct cluster *cl = ctx;

	(void)result;
	cl->spreader_waits = false;
	cl->spreader_is_due = status == 0;
}

static void propose_order_of_spreader(struct cluster *cl, const struct spreader_order *o)
{
	struct wire_writer w;

	wire_writer_init(&w);
	if (config_cmd_encode(&w, o->type, &o->cmd) == 0) {
		log_order(cl->applied, o);
		cl->spreader_waits = true;
		propose_as_leader(cl, w.buf, w.len, spread_done, cl);
	}
	wire_writer_release(&w);
}

static void spread(struct cluster *cl, uint64_t now)
{
	struct spreader_order order;

	cl->spreader_is_due = false;
	if (!cl->lease_leader.leading || cl->lease_leader.ahead.node || cl->spreader_waits || cl->leaving)
		return;
	free(cl->spread_usages.v);
	cl->spread_usages = spreader_is_needed(cl->applied) ? unpack_all(cl) : (struct usages){ 0 };
	if (spreader_step(&cl->spreader, cl->applied, &cl->spread_usages, now, &order))
		propose_order_of_spreader(cl, &order);
}

/* ---- every node ---- */

struct measure {
	struct cluster *cl;
	struct wire_usage disk[NR_CLASSES];
};

static void measured(void *arg)
{
	struct measure *m = arg;

	memcpy(m->cl->disk, m->disk, sizeof(m->disk));
	m->cl->measuring = false;
	free(m);
}

/* On the worker. What only root may use counts as used. */
static void measure(void *arg)
{
	struct measure *m = arg;
	bool is_known = m->cl->measure_disks && m->cl->measure_disks(m->cl->disks, m->disk);
	struct statvfs st;

	if (!is_known && statvfs(m->cl->state_dir, &st) == 0)
		m->disk[CLASS_ANY] = (struct wire_usage){ .bytes = (st.f_blocks - st.f_bavail) * st.f_frsize, .size = st.f_blocks * st.f_frsize };
	if (worker_back(m->cl->worker, measured, m) < 0)
		free(m);
}

static void measure_disk(struct cluster *cl)
{
	struct measure *m = cl->measuring ? NULL : calloc(1, sizeof(*m));

	if (!m)
		return;
	m->cl = cl;
	cl->measuring = worker_do(cl->worker, measure, m) == 0;
	if (!cl->measuring)
		free(m);
}

static void pack_own(struct cluster *cl, struct wire_writer *w)
{
	LOCK_SCOPE(&cl->lock);

	wire_put_usage(w, &cl->disk[CLASS_ANY]);
	for (enum disk_class i = CLASS_SSD; i < NR_CLASSES; i++) {
		cl->disk[i].fs = USAGE_OF_CLASS(i);
		if (cl->disk[i].files != cl->disk[CLASS_ANY].files && cl->applied->level >= CONFIG_STORAGE_LEVEL)
			wire_put_usage(w, &cl->disk[i]);
	}
	for (size_t i = 0; i < cl->nr_pos; i++)
		if (cl->pos[i].usage.fs)
			wire_put_usage(w, &cl->pos[i].usage);
}

static void tell(struct cluster *cl)
{
	struct rpc_conn *conn = link_conn(cl, cluster_leader(cl));
	struct msg_usage_tell_req req;
	struct wire_writer w;

	wire_writer_init(&w);
	pack_own(cl, &w);
	req.rows = (struct wire_blob){ w.buf, w.err ? 0 : (uint32_t)w.len };
	if (cl->lease_leader.leading)
		note(cl, cl->id.id, &req.rows);
	else if (conn)
		rpc_send(conn, MSG_usage_tell, &req);
	wire_writer_release(&w);
}

void usage_tick(struct cluster *cl, uint64_t now)
{
	if (cl->spreader_is_due || now >= cl->usage_ms)
		spread(cl, now);
	if (now < cl->usage_ms || cl->leaving)
		return;
	cl->usage_ms = now + TELL_MS;
	measure_disk(cl);
	tell(cl);
	if (cl->lease_leader.leading && cl->applied->auto_balance)
		balance(cl, now);
}

void usage_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_usage_tell, serve_tell, cl);
	rpc_handle(cl->rpc, MSG_usage_get, serve_get, cl);
}
