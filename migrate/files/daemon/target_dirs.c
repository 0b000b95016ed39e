/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The target's part of dirs.h. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/files/daemon/guest_home.h"
#include "migrate/files/daemon/watch_writers.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/move/supervisor.h"
#include "migrate/move/target_state.h"
#include "migrate/plan/plan.h"

struct state {
	bool is_away;
	struct rpc_req *rq;
	const struct msg_move_dirs_req *req; /* lives until the answer */
	struct data_dirs list;
	uv_work_t work;
	pid_t job;
};

static struct state *state_of(const struct target *t)
{
	return t->transfers.state[TRANSFER_dirs];
}

/* ---- which directories ---- */

static void except(struct data_dirs *list, const char *path)
{
	if (*path == '/' && private_top_len(path + 1) && data_dirs_contain(list, path + 1))
		data_dirs_add(list, DATA_EXCEPT, path + 1);
}

static void except_if_present(struct data_dirs *list, const char *path)
{
	char real[PATH_MAX];

	if (realpath(path, real))
		except(list, real);
}

/* CRIU and the programs of CFS run among the job's mounts, and must be this node's. */
static int add_exceptions(const struct service_conf *conf, struct data_dirs *list)
{
	_cleanup_mounts_ struct mounts m = { 0 };
	char criu[] = CFS_CRIU_PATH;
	int r = mounts_read(&m, 0);

	except_if_present(list, conf->state_dir);
	except_if_present(list, conf->run_dir);
	except_if_present(list, conf->programs);
	except_if_present(list, dirname(criu));
	except_if_present(list, "/" DATA_NSCD_CACHE);
	for (size_t i = 0; i < m.nr; i++)
		if (plan_is_cluster_mount(&m.v[i], conf->cfs_type))
			except(list, m.v[i].dir);
	return r ? r : list->is_full ? -E2BIG : 0;
}

/* The source's own exceptions mean nothing here. */
static int take_list(const struct target *t, const struct wire_blob *sent, struct data_dirs *ret)
{
	struct data_dirs theirs;
	int r = data_dirs_parse(&theirs, sent->p, sent->len);

	if (r)
		return r;
	DATA_DIRS_FOREACH(&theirs, DATA_DIR, path)
		data_dirs_add(ret, DATA_DIR, path);
	DATA_DIRS_FOREACH(&theirs, DATA_LINK, entry)
		data_dirs_add(ret, DATA_LINK, entry);
	DATA_DIRS_FOREACH(&theirs, DATA_GRANT, entry)
		data_dirs_add(ret, DATA_GRANT, entry);
	return add_exceptions(&t->svc->conf, ret);
}

/* cfs-job makes up for a missing directory, but not for another kind of file in its place. */
static const char *find_missing(const struct data_dirs *list)
{
	char path[PATH_MAX];
	struct stat st;

	DATA_DIRS_FOREACH(list, DATA_DIR, dir) {
		snprintf(path, sizeof(path), "/%s", dir);
		if (strchr(dir, '/') && (lstat(path, &st) ? errno != ENOENT : !S_ISDIR(st.st_mode)))
			return dir;
	}
	return NULL;
}

/* ---- mounting ---- */

static void answer(struct rpc_req *rq, int error)
{
	char reason[REASON_MAX] = "";

	if (error)
		snprintf(reason, sizeof(reason),
			 "cannot mount the directories of the home node: %s", strerror(-error));
	rpc_reply(rq, 0, &(struct msg_move_dirs_rep){ reason });
}

static void mounted(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)rep;
	(void)fd;
	answer(state_of(t)->rq, status);
	target_unpend(t);
}

/* The copies are used with the user's rights, so the way to them must be open. */
static int fill_layers(const struct state *st, int layers)
{
	int r = fchmodat(layers, ".", 0711, 0) || mkdirat(layers, "dev/shm", 0700) ? -errno : 0;

	r = r ? r : private_base_write(layers, &st->req->origin, NULL);
	r = r ? r : homefs_store(layers, HOMEFS_DIRS, st->list.text, st->list.len);
	r = r ? r : homefs_store(layers, HOMEFS_RESTORING, &st->req->move, sizeof(st->req->move));
	return r || !st->req->is_offline ? r : homefs_store(layers, HOMEFS_OFFLINE, "", 0);
}

/* Takes LAYERS. */
static int mount_dirs(struct target *t, int layers)
{
	const struct state *st = state_of(t);
	_cleanup_close_ int fs = -1;

	if (!t->guest || t->state != TARGET_RECEIVING) {
		cleanup_close_p(&layers);
		return -ECANCELED;
	}
	t->guest->layers = layers;
	if (st->is_away) {
		int r = fill_layers(st, layers);

		fs = r ? r : guest_mount_home(t->guest, st->req->origin.uid);
		if (fs < 0)
			return fs;
	}
	return jobctl_ask(t->guest->jc, JOB_DIRS, NULL, fs, mounted, t);
}

static void got_layers(void *ctx, int status, const struct job_packet *rep, int fd)
{
	int r = status ? status : mount_dirs(ctx, fd);

	(void)rep;
	if (r)
		mounted(ctx, r, NULL, -1);
}

static void on_dirs(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_dirs_req *req = msg;
	struct target *t = target_receiving(ctx, req->move);
	char reason[REASON_MAX];
	struct state *st;
	int r;

	(void)conn;
	if (!t || state_of(t)) {
		rpc_reply(rq, -ESTALE, NULL);
		return;
	}
	st = t->transfers.state[TRANSFER_dirs] = calloc(1, sizeof(*st));
	r = st ? take_list(t, &req->dirs, &st->list) : -ENOMEM;
	if (r) {
		answer(rq, r);
		return;
	}
	st->is_away = req->origin.node != t->svc->conf.node_id;
	if (st->is_away && find_missing(&st->list)) {
		format_line(
			reason, sizeof(reason),
			"missing-directory /%.600s: it is no directory on the target: create it "
			"there, or put it on /cluster",
			find_missing(&st->list));
		rpc_reply(rq, 0, &(struct msg_move_dirs_rep){ reason });
		return;
	}
	st->rq = rq;
	st->req = req;
	t->pending++;
	guest_ask(t->guest, JOB_LAYERS, NULL, -1, got_layers, t);
}

void target_dirs_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_move_dirs, on_dirs, svc);
	rpc_handle(svc->rpc, MSG_job_files, guest_on_files, svc);
	rpc_handle(svc->rpc, MSG_watch_writers, watch_writers_serve, svc);
}

/* ---- the files among the images ---- */

static int keep_wanted(int images, int layers)
{
	_cleanup_free_ char *wanted = NULL;
	ssize_t len = homefs_load(images, HOMEFS_WANTED, &wanted);

	return len < 0 ? (int)len : homefs_store(layers, HOMEFS_WANTED, wanted, (size_t)len);
}

int target_dirs_unpack(struct target *t, int images, int layers)
{
	_cleanup_close_ int archive = openat(images, PRIVATE_ARCHIVE, O_RDONLY | O_CLOEXEC);
	_cleanup_base_ struct private_base base = { .fd = -1 };
	int r = archive < 0 ? -errno : private_base_open(images, &base);

	if (r || !state_of(t) || !state_of(t)->is_away)
		return r;
	return private_base_write(layers, &base.origin, base.files) ?:
		       keep_wanted(images, layers)		    ?:
		       private_unpack(layers, archive, 07777);
}

void target_dirs_check(struct target *t)
{
	if (!state_of(t))
		target_fail(t, "the other node's version of CFS would run the job on copies of its "
			       "local files: upgrade that node, or leave the job there");
}

/* ---- the job runs ---- */

static void watch_begun(void *t, int status, const struct job_packet *rep, int fd)
{
	(void)status, (void)rep, (void)fd;
	target_stage_release(t);
}

void target_dirs_resume(struct target *t)
{
	if (t->guest->layers >= 0)
		unlinkat(t->guest->layers, HOMEFS_RESTORING, 0);
	if (!t->guest->caller.pid)
		return;
	supervisor_watch(t->guest);
	/* cfs-job answers in order, so any answer shows that it watches. */
	target_stage_hold(t);
	guest_ask(t->guest, JOB_PAIR_GET, NULL, -1, watch_begun, t);
}

/* [worker] */
static void wait_for_copies(uv_work_t *work)
{
	homefs_request(state_of(work->data)->job, HOMEFS_IOCTL_COPIED);
}

static void copied(uv_work_t *work, int status)
{
	struct target *t = work->data;

	(void)status;
	if (t->guest)
		guest_mirror_locks(t->guest);
	target_stage_release(t);
}

/* The move ends when the job could lose its home node. */
void target_dirs_settle(struct target *t)
{
	struct state *st = state_of(t);

	if (!t->guest)
		return;
	if (!st || !st->is_away) {
		guest_mirror_locks(t->guest);
		return;
	}
	target_stage_hold(t);
	st->job = t->guest->job.root;
	st->work.data = t;
	uv_queue_work(t->svc->loop, &st->work, wait_for_copies, copied);
}

void target_dirs_release(struct target *t)
{
	free(state_of(t));
}
