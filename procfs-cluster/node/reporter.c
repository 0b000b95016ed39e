/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/node/reporter.h"

#include <errno.h>
#include <fcntl.h>

#include "cluster/client/doors.h"
#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "procfs-cluster/files.h"
#include "procfs-cluster/procdir.h"
#include "wire/level.h"

enum { FILE_MAX = 8 << 20, FIRST_REPEAT_MS = 1000, SPREAD_PRIME = 1543 };

static struct wire_blob record_of(const struct reporter *r)
{
	return (struct wire_blob){ r->record.buf, (uint32_t)r->record.len };
}

/* These files wait for no process and no disk, so the loop may read them. */
static int read_kernel(struct figures *f)
{
	_cleanup_close_ int proc = open("/proc", O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct wire_writer text = { 0 };
	int r = proc < 0 ? -errno : 0;

	for (unsigned file = 0; file < NODE_FILE_NR && !r; file++) {
		if (!figures_cover(file))
			continue;
		text.len = 0;
		r = procdir_read(proc, node_file_name(file), FILE_MAX, &text);
		if (!r)
			figures_parse(f, file, text_of(text.buf, text.len));
	}
	wire_writer_release(&text);
	return r;
}

/* After a failure the summary counts this node as missing. */
static void report(uv_timer_t *timer)
{
	struct figures f = { .version = PACKAGE_VERSION };
	struct reporter *r = timer->data;
	struct wire_blob record;

	wire_writer_release(&r->record);
	if (read_kernel(&f) < 0)
		return;
	figures_set(&f, FIGURE_LEVEL, LEVEL_NEWEST);
	figures_set(&f, FIGURE_SHARED, r->shared_digest(r->ctx));
	figures_follow(&f, &r->figures);
	r->figures = f;
	r->sampled_ms = uv_now(r->loop);
	figures_put(&r->record, &f, FIGURES_NR);
	record = record_of(r);
	if (!r->record.err && record.len <= CLUSTER_LOAD_MAX)
		cluster_report_load(r->cluster, &record);
}

static void on_figures(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct reporter *r = ctx;
	const struct msg_proc_figures_rep rep = { uv_now(r->loop) - r->sampled_ms, record_of(r) };

	(void)conn;
	(void)msg;
	rpc_reply(rq, rep.record.len ? r->record.err : -ENODATA, &rep);
}

static void reply(void *rq, int status, const void *rep)
{
	rpc_reply(rq, status, rep);
}

static void on_summary(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct reporter *r = ctx;

	(void)conn;
	if (*r->config && config_is_large(*r->config))
		summarizer_answer(&r->summarizer, msg, reply, rq);
	else
		rpc_reply(rq, -EAGAIN, NULL);
}

void reporter_follow(struct reporter *r)
{
	/* The nodes report at different times, so that the sums of counters grow evenly. */
	uint64_t offset_ms = cluster_node_id(r->cluster) * SPREAD_PRIME % FIGURES_EVERY_MS;

	doors_guard(r->dialler, r->config);
	rpc_check_gate(r->dialler);
	if (!config_is_large(*r->config)) {
		uv_timer_stop(&r->timer);
		wire_writer_release(&r->record);
	} else if (!uv_is_active((uv_handle_t *)&r->timer)) {
		report(&r->timer);
		uv_timer_start(&r->timer, report, FIRST_REPEAT_MS + offset_ms, FIGURES_EVERY_MS);
	}
}

int reporter_init(struct reporter *r)
{
	const struct node_identity *id = cluster_identity(r->cluster);
	/* Only clients may send the requests that a relay passes on. */
	const struct rpc_self self = { id->cluster_id, id->id, RPC_ROLE_CLIENT, id->name };
	int err = rpc_new(r->loop, &self, r->tls, &r->dialler);
	const struct peers_conf peers = { r->dialler, PORT_FILES, TREE_CALL_MIN_MS };

	if (err < 0)
		return err;
	r->port = (struct tree_port){ r->loop, r->rpc, NULL, self.role, r->config };
	if (peers_new(&peers, &r->port.peers) < 0 || tree_port_init(&r->port) < 0) {
		peers_free(r->port.peers);
		rpc_free(r->dialler);
		return -ENOMEM;
	}
	r->summarizer = (struct summarizer){ &r->port.host, r->port.calls, cluster_each_load,
					     r->cluster };
	uv_timer_init(r->loop, &r->timer);
	r->timer.data = r;
	rpc_handle(r->rpc, MSG_proc_figures, on_figures, r);
	rpc_handle(r->rpc, MSG_proc_summary, on_summary, r);
	return 0;
}

void reporter_release(struct reporter *r)
{
	rpc_handle(r->rpc, MSG_proc_figures, NULL, NULL);
	rpc_handle(r->rpc, MSG_proc_summary, NULL, NULL);
	peers_free(r->port.peers);
	tree_port_release(&r->port);
	rpc_free(r->dialler);
	summarizer_release(&r->summarizer);
	wire_writer_release(&r->record);
	uv_close((uv_handle_t *)&r->timer, NULL);
}
