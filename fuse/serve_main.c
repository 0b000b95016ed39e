/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The daemon behind a mount: the session with the filesystem's server, and /cluster/proc, on one loop. The mounts are
 * there before it starts, so that operations wait for the cluster instead of finding an empty directory. It ends when they
 * are gone: session closed, nothing left behind.
 */
#include "fuse/serve.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/log.h"
#include "fuse/attach.h"
#include "fuse/caller.h"
#include "fuse/channel.h"
#include "fuse/held.h"
#include "fuse/kept.h"
#include "fuse/ops.h"
#include "procfs-cluster/client.h"

#ifndef PR_SET_IO_FLUSHER
#define PR_SET_IO_FLUSHER 57
#endif

#define ROOT_FS 1u /* the root filesystem's id */
#define PATIENCE_MS 10000 /* so long who reads a file of /cluster/proc waits for a server */
#define SILENCE_MS 5000 /* without a server, longer than another takes to take over: then it is said, once, whom we wait for */

struct daemon {
	const struct serve_conf *conf;
	struct rpc_self self;
	char mount_name[512];

	uv_loop_t loop;
	uv_timer_t silence;
	uv_signal_t signals[3];
	struct mount mount;
	struct subtree_host host;
	struct procfs *procfs;
	struct subtree proc;
	int nr_mounts;
	bool ending;
};

/* ---- end ---- */

static void on_session_closed(void *ctx)
{
	struct daemon *d = ctx;

	uv_stop(&d->loop);
}

/* The processes may be in use, through a bind mount, after the other is gone. */
static void mount_gone(struct daemon *d)
{
	if (--d->nr_mounts)
		return;
	client_shutdown(d->mount.client, on_session_closed, d);
}

static void on_fs_gone(void *user)
{
	struct daemon *d = ((struct mount *)user)->ctx;

	log_info("mount", "%s is unmounted", d->conf->dir);
	attach_remove_proc(kept_head(d->conf->kept)->proc_dir);
	mount_gone(d);
}

static void on_proc_gone(void *user)
{
	struct subtree *st = user;

	mount_gone((struct daemon *)((char *)st - offsetof(struct daemon, proc)));
}

/* With the last descriptor the kernel ends what waits and what comes, with ENOTCONN. */
static void on_removed(struct mount *m)
{
	struct daemon *d = m->ctx;

	log_error("mount", "this node was removed from the cluster: %s is of no more use, unmount it", d->conf->dir);
	attach_remove_proc(kept_head(d->conf->kept)->proc_dir);
	_exit(HELD_OVER);
}

/* All that was under way with an earlier daemon came again. */
static void on_caught_up(void *user)
{
	struct mount *m = user;

	client_caught_up(m->client);
	mount_drop_pages(m);
}

static void on_signal(uv_signal_t *s, int number)
{
	struct daemon *d = s->data;

	/* cfs-holder starts what is installed by now, and the kernel asks that for what we leave. */
	if (number == SIGHUP) {
		log_info("mount", "making place for another daemon of %s", d->conf->dir);
		_exit(HELD_AGAIN);
	}
	if (d->ending) {
		uv_stop(&d->loop);
		return;
	}
	/* Who still uses the mount keeps it, and this process, alive; the next signal does not wait for them. */
	log_info("mount", "%s: unmounting %s", strsignal(number), d->conf->dir);
	d->ending = true;
	inval_unmount(d->mount.inval, d->conf->dir);
}

/* ---- what /cluster/proc gets ---- */

static const struct config *host_config(void *ctx)
{
	return client_config(ctx);
}

static void host_node_conn(void *ctx, uint32_t node_id, subtree_conn_done done, void *done_ctx)
{
	client_node_conn(ctx, node_id, done, done_ctx);
}

struct host_op {
	struct client_op op;
	rpc_done done;
	void *ctx;
};

static void host_op_done(struct client_op *op, int status, const void *rep)
{
	struct host_op *h = (struct host_op *)((char *)op - offsetof(struct host_op, op));

	h->done(h->ctx, status, rep);
	free(h);
}

static void host_file_op(void *ctx, uint32_t fs, enum msg_type type, bool change, void *req, rpc_done done, void *done_ctx)
{
	struct host_op *h = fs == ROOT_FS ? calloc(1, sizeof(*h)) : NULL;

	if (!h) {
		done(done_ctx, fs == ROOT_FS ? -ENOMEM : -ENXIO, NULL);
		return;
	}
	*h = (struct host_op){ .op = { .type = type, .req = req, .done = host_op_done }, .done = done, .ctx = done_ctx };
	h->op.core.change = change;
	h->op.core.soft_ms = change ? 0 : PATIENCE_MS;
	client_submit(ctx, &h->op);
}

static int start_procfs(struct daemon *d)
{
	d->host = (struct subtree_host){ .loop = &d->loop,
					 .node_id = d->conf->identity->id,
					 .ctx = d->mount.client,
					 .config = host_config,
					 .node_conn = host_node_conn,
					 .file_op = host_file_op,
					 .proof = caller_proof };
	return procfs_new(&d->host, &d->procfs, &d->proc);
}

/* ---- start ---- */

static void on_silence(uv_timer_t *t)
{
	struct daemon *d = t->data;
	char nodes[1500];

	client_describe(d->mount.client, nodes, sizeof(nodes));
	log_warn("mount", "%s waits for the cluster, and so does who uses it; cfs status tells more: %s", d->conf->dir, nodes);
}

static void on_served(struct mount *m, bool yes)
{
	struct daemon *d = m->ctx;

	if (yes)
		uv_timer_stop(&d->silence);
	else
		uv_timer_start(&d->silence, on_silence, SILENCE_MS, 0);
}

static int start_client(struct daemon *d)
{
	const struct node_identity *id = d->conf->identity;
	struct kept_head *head = kept_head(d->conf->kept);
	struct client_conf conf = { .loop = &d->loop,
				    .self = &d->self,
				    .tls = d->conf->tls,
				    .mount_name = d->mount_name,
				    .fs = ROOT_FS,
				    .soft_ms = d->conf->soft_ms,
				    .session = head->session,
				    .slots = head->slots };
	int r;

	d->self = (struct rpc_self){
		.cluster_id = id->cluster_id, .node_id = id->id, .role = RPC_ROLE_CLIENT, .node_name = id->name
	};
	snprintf(d->mount_name, sizeof(d->mount_name), "%s:%.200s", id->name, d->conf->dir);
	r = client_new(&conf, d->conf->config, &mount_client_events, &d->mount, &d->mount.client);
	if (r == 0)
		head->session = client_session(d->mount.client);
	return r;
}

static int start_channels(struct daemon *d)
{
	struct kept_head *head = kept_head(d->conf->kept);
	struct channel_conf fs = { .loop = &d->loop,
				   .fd = d->conf->fs_fd,
				   .ops = ops_table(),
				   .user = &d->mount,
				   .gone = on_fs_gone,
				   .init = &head->fs_init,
				   .caught_up = on_caught_up };
	struct channel_conf proc = { .loop = &d->loop,
				     .fd = d->conf->proc_fd,
				     .ops = subtree_table(),
				     .user = &d->proc,
				     .gone = on_proc_gone,
				     .init = &head->proc_init };
	int r = channel_new(&fs, &d->mount.channel);

	if (r == 0)
		r = inval_new(channel_session(d->mount.channel), d->conf->dir, d->mount.mailbox, &d->mount.inval);
	if (r == 0)
		r = channel_new(&proc, &d->proc.channel);
	d->nr_mounts = 2;
	return r;
}

static void start_timer_and_signals(struct daemon *d)
{
	static const int numbers[] = { SIGTERM, SIGINT, SIGHUP };

	uv_timer_init(&d->loop, &d->silence);
	d->silence.data = d;
	uv_timer_start(&d->silence, on_silence, SILENCE_MS, 0);
	for (int i = 0; i < 3; i++) {
		uv_signal_init(&d->loop, &d->signals[i]);
		d->signals[i].data = d;
		uv_signal_start(&d->signals[i], on_signal, numbers[i]);
	}
	held_signals(SIG_UNBLOCK);
}

/* The mounts are gone: nobody asks any more. */
static void tear_down(struct daemon *d)
{
	struct mount *m = &d->mount;

	inval_free(m->inval);
	m->inval = NULL;
	channel_free(m->channel);
	channel_free(d->proc.channel);
	client_free(m->client);
	procfs_free(d->procfs);
	uv_close((uv_handle_t *)&d->silence, NULL);
	for (int i = 0; i < 3; i++)
		uv_close((uv_handle_t *)&d->signals[i], NULL);
	mount_release(m);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	uv_loop_close(&d->loop);
}

int serve(const struct serve_conf *conf)
{
	bool again = kept_head(conf->kept)->fs_init.len;
	struct daemon *d = calloc(1, sizeof(*d));
	int r = d ? uv_loop_init(&d->loop) : -ENOMEM;

	/* Memory needed to write pages back must not wait for pages to be written back through us. */
	prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
	if (r == 0) {
		d->conf = conf;
		r = mount_init(&d->mount, &d->loop, conf->kept);
	}
	if (r == 0) {
		d->mount.ctx = d;
		d->mount.removed = on_removed;
		d->mount.served = on_served;
		d->mount.proc_dir = kept_head(conf->kept)->proc_dir;
		r = start_client(d);
	}
	if (r == 0)
		r = start_procfs(d);
	if (r == 0)
		r = start_channels(d);
	if (r < 0) {
		log_error("mount", "%s cannot be served: %s", conf->dir, strerror(-r));
		return r; /* the process ends with it */
	}
	start_timer_and_signals(d);
	log_info("mount", again ? "going on with %s" : "%s is mounted", conf->dir);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	tear_down(d);
	free(d);
	return 0;
}
