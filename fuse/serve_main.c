/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The daemon behind a mount: the sessions with the filesystems' servers, and /cluster/proc, on one loop. The mounts are
 * there before it starts, so that operations wait for the cluster instead of finding an empty directory. It ends when they
 * are gone: session closed, nothing left behind.
 */
#include "fuse/serve.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/client/confwatch.h"
#include "cluster/client/peers.h"
#include "common/bytes.h"
#include "common/process/heap.h"
#include "common/process/spawn.h"
#include "common/log.h"
#include "fuse/atime_flags.h"
#include "fuse/device.h"
#include "fuse/kernel/affinity.h"
#include "fuse/kernel/attach.h"
#include "fuse/kernel/caller.h"
#include "fuse/request/author_tag.h"
#include "fuse/request/foreign.h"
#include "fuse/request/kernel_wait.h"
#include "fuse/mount.h"
#include "fuse/device_sync.h"
#include "fuse/ops/fstree.h"
#include "fuse/held.h"
#include "fuse/restart/kept.h"
#include "fuse/ops/settle.h"
#include "fuse/ops/name_report.h"
#include "fuse/ops/undo_tag.h"
#include "fuse/startup.h"
#include "fuse/delegation/tenure.h"
#include "procfs-cluster/mount/client.h"
#include "procfs-cluster/mount/refusal.h"

#ifndef PR_SET_IO_FLUSHER
#define PR_SET_IO_FLUSHER 57
#endif

#define PATIENCE_MS 10000 /* so long who reads a file of /cluster/proc waits for a server */

struct daemon {
	struct mount mount; /* first: its callbacks get it */
	uv_loop_t loop;
	uv_signal_t signals[ARRAY_LEN(held_signal_numbers)];
	struct heap heap;
	struct subtree_host host;
	struct procfs *procfs;
	struct subtree proc;
	struct affinity *affinity;
	struct atime_flags *atime_flags;
	const struct held *held;
	const char *program;
	pid_t holder;
	struct device_sync *device_sync; /* NULL: the mount has none */
	int nr_mounts;
	bool is_fs_gone;
	unsigned nr_end_signals[2]; /* that it got itself, and that its holder has passed on */
	bool has_unmounted; /* by itself, for the first of those */
};

/* ---- end ---- */

/* The processes may be in use, through a bind mount, after the other is gone. */
static void mount_gone(void *user)
{
	struct daemon *d = user;

	if (--d->nr_mounts)
		return;
	mount_shutdown(&d->mount);
}

static void on_fs_gone(void *user)
{
	struct daemon *d = user;

	log_info("mount", "%s is unmounted", d->mount.conf.dir);
	d->is_fs_gone = true;
	attach_remove_proc(kept_head(d->mount.kept)->proc_dir);
	if (d->device_sync)
		device_sync_end(d->device_sync, mount_gone);
	else
		mount_gone(d);
}

static void on_proc_gone(void *user)
{
	struct subtree *st = user;

	mount_gone((struct daemon *)((char *)st - offsetof(struct daemon, proc)));
}

/* With the last descriptor the kernel ends what waits and what comes, with ENOTCONN. */
static void on_removed(void *user)
{
	struct daemon *d = user;

	log_error("mount", "this node was removed from the cluster: %s no longer works, unmount it", d->mount.conf.dir);
	attach_remove_proc(kept_head(d->mount.kept)->proc_dir);
	_exit(HELD_OVER);
}

static void on_last_ships(void *ctx, int status)
{
	struct daemon *d = ctx;

	if (status == -ESHUTDOWN)
		return;
	if (status == -ETIMEDOUT)
		log_error("mount", "changes below %s were not written back and are lost: the cluster does not answer", d->mount.conf.dir);
	uv_stop(&d->loop);
}

/* The unmounting may wait for an answer of the loop, and the loop's end waits for the thread that does it. So a second signal counts only afterwards. */
static void end_if_urged(struct daemon *d)
{
	bool is_urged = d->nr_end_signals[0] > 1 || d->nr_end_signals[1] > 1;

	if (d->has_unmounted && is_urged && settle_all(&d->mount, on_last_ships, d) < 0)
		uv_stop(&d->loop);
}

static void on_unmounted(void *ctx)
{
	struct daemon *d = ctx;

	d->has_unmounted = true;
	end_if_urged(d);
}

/* Returns if the installed program cannot serve this mount, because it is older or missing. */
static void hand_over(const struct daemon *d)
{
	const char *dir = d->mount.conf.dir;
	int status = 0;

	if (getppid() != d->holder) {
		log_warn("mount", "SIGHUP is ignored, because cfs-holder was killed, and nobody would start a new daemon for %s: unmount it "
			 "and mount it again", dir);
		return;
	}
	/* A mount of version 0.4.0 needs nothing that any program lacks, but it does need a kernel that repeats requests. */
	if (d->held->fds[HELD_FS_PENDING] >= 0) {
		pid_t pid = spawn_without_loop(d->program, (const char *[]){ d->program, "--can-take-over", NULL }, STDERR_FILENO, true);

		if (pid < 0 || waitpid(pid, &status, 0) < 0)
			status = -1;
	}
	if (status || !d->mount.channel) {
		log_warn("mount", "SIGHUP is ignored, because %s cannot take %s over: to run that version, unmount it and mount it again",
			 d->program, dir);
		return;
	}
	log_info("mount", "the daemon of %s exits so that a new daemon can take over", dir);
	_exit(HELD_AGAIN);
}

static void on_signal(uv_signal_t *s, int number)
{
	struct daemon *d = s->data;

	if (number == SIGHUP) {
		hand_over(d);
		return;
	}
	/* The machine may be about to stop, and who is killed then must have nothing left to send. */
	d->mount.conf.ack_copies = true;
	d->nr_end_signals[number == HELD_END]++;
	if (d->nr_end_signals[0] + d->nr_end_signals[1] > 1) {
		end_if_urged(d);
		return;
	}
	if (!d->mount.channel)
		return;
	for (struct fstree *t = d->mount.trees; t; t = t->next)
		tenure_give_up(t);
	/* Who still uses the mount keeps it, and this process, alive; the next signal does not wait for them. */
	log_info("mount", "%s: unmounting %s", strsignal(number == HELD_END ? SIGTERM : number), d->mount.conf.dir);
	inval_unmount(d->mount.inval, on_unmounted, d);
}

/* ---- what /cluster/proc gets ---- */

static const struct config *host_config(void *ctx)
{
	return confwatch_config(((struct mount *)ctx)->watch);
}

static void host_node_conn(void *ctx, uint32_t node_id, subtree_conn_done done, void *done_ctx)
{
	peers_get(((struct mount *)ctx)->peers, config_node_by_id(host_config(ctx), node_id), done, done_ctx);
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

static void host_file_op(void *ctx, uint32_t fs, enum msg_type type, void *req, rpc_done done, void *done_ctx)
{
	struct fstree *t = NULL;
	int r = foreign_is_fs(ctx, fs) ? -EOPNOTSUPP : fstree_get(ctx, fs, &t);
	struct host_op *h = t ? calloc(1, sizeof(*h)) : NULL;

	if (!h) {
		done(done_ctx, t ? -ENOMEM : r, NULL);
		return;
	}
	*h = (struct host_op){ .op = { .type = type, .req = req, .done = host_op_done }, .done = done, .ctx = done_ctx };
	h->op.core.soft_ms = op_is_change(type) ? 0 : PATIENCE_MS;
	client_submit(t->client, &h->op);
}

static void on_refused(void *user, uint32_t uid, uint32_t pid, const char *reason)
{
	procfs_note_refusal(((struct daemon *)user)->procfs, uid, pid, reason);
}

static int start_procfs(struct daemon *d, unsigned pid_bits)
{
	struct channel_conf conf = { .loop = &d->loop,
				     .fd = d->held->fds[HELD_PROC],
				     .pending_fd = MAX(d->held->fds[HELD_PROC_PENDING], 0),
				     .ops = &d->proc.ops,
				     .max_io = SUBTREE_MAX_IO,
				     .user = &d->proc,
				     .gone = on_proc_gone,
				     .init = &kept_head(d->mount.kept)->proc_init };
	int r;

	d->host = (struct subtree_host){ .loop = &d->loop,
					 .node_id = d->mount.conf.self->node_id,
					 .pid_bits = pid_bits,
					 .ctx = &d->mount,
					 .config = host_config,
					 .node_conn = host_node_conn,
					 .file_op = host_file_op,
					 .proof = caller_proof,
					 .state_dir = d->mount.conf.state_dir };
	r = procfs_new(&d->host, &d->procfs, &d->proc);
	subtree_complete(&d->proc.ops);
	if (r == 0)
		r = channel_new(&conf, &d->proc.channel);
	if (r != -EOPNOTSUPP)
		return r;
	/* This is reached only when the files are unmounted already. Their last changes still have to be sent. */
	d->nr_mounts--;
	return 0;
}

/* ---- start ---- */

static int start_device(struct daemon *d)
{
	const struct syncdev_conf conf = { .loop = &d->loop,
					   .fd = d->held->fds[HELD_BACKING],
					   .pending_fd = d->held->fds[HELD_BACKING_PENDING],
					   .device = device_of(d->held),
					   .kept = kept_next(d->mount.kept, KEPT_SYNCDEV, 0, NULL) };

	return conf.device < 0 ? conf.device : device_sync_new(&d->mount, conf, &d->device_sync);
}

static void start_signals(struct daemon *d)
{
	for (size_t i = 0; i < ARRAY_LEN(held_signal_numbers); i++) {
		uv_signal_init(&d->loop, &d->signals[i]);
		d->signals[i].data = d;
		uv_signal_start(&d->signals[i], on_signal, held_signal_numbers[i]);
	}
	held_signals(SIG_UNBLOCK);
}

/* The mounts are gone: nobody asks any more. */
static void tear_down(struct daemon *d)
{
	channel_free(d->proc.channel);
	kernel_wait_stop(&d->mount);
	device_sync_free(d->device_sync);
	mount_release(&d->mount);
	procfs_free(d->procfs);
	heap_release(&d->heap);
	affinity_free(d->affinity);
	atime_flags_free(d->atime_flags);
	for (size_t i = 0; i < ARRAY_LEN(held_signal_numbers); i++)
		uv_close((uv_handle_t *)&d->signals[i], NULL);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	uv_loop_close(&d->loop);
}

/*
 * A daemon of version 0.4.0 has died, and neither it nor this kernel has kept what it left unanswered, so the mount has to end. But
 * programs were told that their changes are made, so those go to the servers first. Requests wait in the kernel meanwhile.
 */
static _Noreturn void send_changes_and_end(struct daemon *d)
{
	const char *dir = d->mount.conf.dir;

	log_error("mount", "the daemon of %s has died, and its version lets no other take over on this kernel: the mount ends when "
		  "its last changes are written back", dir);
	d->has_unmounted = true; /* so a second SIGTERM limits the wait, as it does after an unmounting */
	start_signals(d);
	mount_shutdown(&d->mount);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	attach_remove_proc(kept_head(d->mount.kept)->proc_dir);
	log_error("mount", "%s has ended: unmount it, and mount it again", dir);
	_exit(HELD_OVER);
}

int serve(struct mount_conf *conf, const struct held *held, unsigned pid_bits, const char *program)
{
	bool again = kept_head(conf->kept)->fs_init.len;
	struct daemon *d = calloc(1, sizeof(*d));
	int r = d ? uv_loop_init(&d->loop) : -ENOMEM;

	/* Memory needed to write pages back must not wait for pages to be written back through us. */
	prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
	if (r == 0) {
		d->nr_mounts = 2;
		d->held = held;
		d->program = program;
		d->holder = getppid();
		conf->fd = held->fds[HELD_FS];
		conf->pending_fd = MAX(held->fds[HELD_FS_PENDING], 0);
		conf->has_syncdev = held->fds[HELD_DEVICE] >= 0;
		conf->loop = &d->loop;
		conf->gone = on_fs_gone;
		conf->removed = on_removed;
		conf->refused = on_refused;
		r = mount_start(&d->mount, conf);
	}
	if (r == 0 && !d->mount.channel)
		send_changes_and_end(d);
	if (r == 0)
		r = start_procfs(d, pid_bits);
	if (r == 0 && conf->has_syncdev)
		r = start_device(d);
	if (r == 0)
		r = undo_tag_start(&d->mount);
	if (r == 0) {
		name_report_start(&d->mount);
		author_tag_look(&d->mount);
	}
	if (r == 0)
		r = affinity_new(&d->loop, &d->affinity);
	if (r == 0)
		r = atime_flags_new(&d->mount, &d->atime_flags);
	if (r < 0)
		return r; /* the process ends with it */
	channel_watch(d->mount.channel, affinity_request, d->affinity);
	if (d->proc.channel)
		channel_watch(d->proc.channel, affinity_request, d->affinity);
	start_signals(d);
	heap_keep(&d->heap, &d->loop);
	heap_share();
	log_info("mount", again ? "a new daemon has taken over %s" : "%s is mounted", conf->dir);
	startup_report(NULL);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	/* After a second signal the files are detached, but not gone. */
	if (!d->is_fs_gone)
		attach_remove_proc(kept_head(conf->kept)->proc_dir);
	tear_down(d);
	free(d);
	return 0;
}
