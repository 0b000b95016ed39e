/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A move changes the device numbers of files, unless both nodes have mounted the cluster's files
 * under the same number. This finds the processes that would notice (device_users.h, databases.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/plan/device_users.h"
#include "migrate/transfers/databases.h"

#define TIMEOUT_MS 10000
#define CMDLINE_MAX 65536

struct state {
	char *target_mounts; /* the reply to move_devices; NULL: it is no move */
	int layers; /* the job's; -1: none */
};

/* One look at the tree, in a worker. */
struct look {
	struct source *s;
	struct state *state;
	struct reasons *reasons;
	struct plan_devs devs;
	struct mounts mounts;
	struct databases before, databases;
	/* of the process at hand */
	bool has_directory;
	char directory[PATH_MAX], file[PATH_MAX]; /* an open one whose number changes; or "" */
};

/* ---- the numbers on the target ---- */

static void on_devices(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct service *svc = ctx;
	_cleanup_mounts_ struct mounts m = { 0 };
	_cleanup_free_ char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);
	int r = f ? mounts_read(&m, 0) : -ENOMEM;

	(void)conn;
	(void)msg;
	for (size_t i = 0; i < m.nr && !r; i++)
		if (plan_is_cluster_mount(&m.v[i], svc->conf.cfs_type))
			fprintf(f, "%" PRIu64 " %s\n", m.v[i].dev, m.v[i].dir);
	if (f && fclose(f))
		r = -ENOMEM;
	rpc_reply(rq, r, &(struct msg_move_devices_rep){ { text, (uint32_t)len } });
}

static void handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_move_devices, on_devices, svc);
}

static void devices_told(void *ctx, int status, const void *msg)
{
	const struct msg_move_devices_rep *rep = msg;
	struct source *s = ctx;
	struct state *state = s->transfers.state[TRANSFER_device];

	source_take_answer(s, status, "");
	if (!status && asprintf(&state->target_mounts, "\n%.*s", (int)rep->lines.len,
				rep->lines.len ? (const char *)rep->lines.p : "") < 0) {
		state->target_mounts = NULL;
		source_fail(s, -ENOMEM, "out of memory");
	}
	source_stage_release(s);
}

static void ask_target(struct source *s)
{
	struct state *state = source_state_new(s, TRANSFER_device, sizeof(*state));
	const struct guest *g = s->p.guest;

	if (!state)
		return;
	state->layers = g && g->layers >= 0 ? fcntl(g->layers, F_DUPFD_CLOEXEC, 0) : -1;
	if (s->p.kind != SOURCE_MOVE)
		return;
	source_stage_hold(s);
	service_call(s->svc, s->p.target, MSG_move_devices, &(struct msg_move_devices_req){},
		     TIMEOUT_MS, devices_told, s);
}

/* By the name alone, because a user's path may lead to a filesystem that hangs. */
static bool keeps_number(const struct look *l, const char *path)
{
	const struct mounts_entry *found = NULL;
	char line[PATH_MAX + 32];

	for (const struct mounts_entry *e = l->mounts.v; e < l->mounts.v + l->mounts.nr; e++)
		if (path_is_within(path, e->dir) &&
		    (!found || strlen(e->dir) >= strlen(found->dir)))
			found = e;
	if (!found || !l->state->target_mounts)
		return false;
	snprintf(line, sizeof(line), "\n%" PRIu64 " %s\n", found->dev, found->dir);
	return strstr(l->state->target_mounts, line);
}

/* ---- programs that compare device numbers ---- */

static int note_open_file(void *ctx, const struct held *fd)
{
	struct look *l = ctx;

	if (fd->link[0] != '/' || fd->fd <= STDERR_FILENO)
		return 0;
	l->has_directory |= S_ISDIR(fd->mode);
	if ((S_ISDIR(fd->mode) || S_ISREG(fd->mode)) && !keeps_number(l, fd->link))
		snprintf(S_ISDIR(fd->mode) ? l->directory : l->file, PATH_MAX, "%s", fd->link);
	return 0;
}

/* A path that the process works on, and whose number changes; NULL: none. */
static const char *find_changing(struct look *l, pid_t pid, const struct device_user *user,
				 const char *cmdline, size_t len)
{
	if (user->walks && l->has_directory)
		return l->directory[0] ? l->directory : NULL;
	if (l->file[0])
		return l->file;
	/* A shell or sudo that only passes the option on has nothing open. */
	if (!user->walks || !user->programs)
		return NULL;
	for (const char *arg = cmdline + strlen(cmdline) + 1; arg < cmdline + len;
	     arg += strlen(arg) + 1)
		if (*arg == '/' && !keeps_number(l, arg))
			return arg;
	text_file_read_link(PROC_PATH("%d/cwd", pid), l->directory, sizeof(l->directory));
	return l->directory[0] && !keeps_number(l, l->directory) ? l->directory : NULL;
}

/* tar also takes options from its environment. The variable's name stands for argv[0]. */
static const struct device_user *find_in_tar_options(pid_t pid)
{
	_cleanup_free_ char *env = malloc(CMDLINE_MAX);
	const size_t len = env ? text_file_read(PROC_PATH("%d/environ", pid), env, CMDLINE_MAX) : 0;

	for (size_t at = 0, size; at < len; at += size) {
		size = strlen(env + at) + 1;
		if (strncmp(env + at, "TAR_OPTIONS=", strlen("TAR_OPTIONS=")) != 0)
			continue;
		for (char *rest = env + at; rest;)
			strsep(&rest, "= \t\n'\"");
		return device_user_find("tar", env + at, size);
	}
	return NULL;
}

static void check_program(struct look *l, pid_t pid)
{
	_cleanup_free_ char *cmdline = malloc(CMDLINE_MAX);
	size_t len = cmdline ? text_file_read(PROC_PATH("%d/cmdline", pid), cmdline, CMDLINE_MAX) :
			       0;
	const struct device_user *user;
	const char *path;
	char name[32];

	/* A script has its own name here, and not that of its interpreter. */
	if (!len || !text_file_read(PROC_PATH("%d/comm", pid), name, sizeof(name)))
		return;
	name[strcspn(name, "\n")] = 0;
	user = device_user_find(name, cmdline, len);
	if (!user && !strcmp(name, "tar"))
		user = find_in_tar_options(pid);
	if (!user)
		return;
	l->has_directory = false;
	l->directory[0] = l->file[0] = 0;
	held_fds(pid, note_open_file, l);
	path = find_changing(l, pid, user, cmdline, len);
	if (path)
		reasons_add(l->reasons,
			    "device-number of %d %s changes in the move, so %s would %s: try again "
			    "when it has ended",
			    pid, path, name, user->harm);
}

/* ---- SQLite ---- */

static int check_database(void *ctx, const struct held *fd)
{
	struct look *l = ctx;
	const bool is_cluster = plan_devs_has(&l->devs, fd->dev);
	const char *problem = NULL;
	int r = 0;

	/* cfs-home keeps the connections to a database in a data directory apart. */
	if (!is_cluster && !plan_place_of(&l->devs, fd) && !l->s->is_supervised)
		return 0;
	/* A local file is refused, which takes more evidence. */
	if (!databases_is_one(fd) && !databases_is_empty_one(fd, !is_cluster))
		return 0;
	if (is_cluster)
		r = databases_add(&l->databases, &l->before, fd);
	if (r == -EEXIST)
		problem = "was opened both before and after the last move: try again when one "
			  "connection is closed";
	else if (!is_cluster && (fd->flags & O_ACCMODE) == O_RDWR &&
		 (l->s->p.kind == SOURCE_MOVE || l->s->is_supervised))
		problem = "could be damaged by a new connection after the move: try again when it "
			  "is closed, or put it on /cluster";
	if (problem)
		reasons_add(l->reasons, "device-number fd %d of %d %s: this SQLite database %s",
			    fd->fd, fd->pid, fd->link, problem);
	return r == -EEXIST ? 0 : r;
}

/* ---- the source ---- */

static int store_databases(const struct look *l)
{
	_cleanup_close_ int images = open(l->s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);

	return images < 0 ? -errno : databases_store(&l->databases, images);
}

static void look(struct source *s, struct reasons *reasons, bool is_dumped)
{
	struct look l = { .s = s,
			  .state = s->transfers.state[TRANSFER_device],
			  .reasons = reasons };
	int r = databases_load(&l.before, l.state->layers);

	source_devs(s, false, &l.devs);
	mounts_read(&l.mounts, s->p.root); /* A failure leaves the table empty. */
	for (size_t i = 0; i < s->tree.nr && !r; i++) {
		if (s->p.kind == SOURCE_MOVE || s->is_supervised)
			check_program(&l, s->tree.procs[i].pid);
		r = held_fds(s->tree.procs[i].pid, check_database, &l);
	}
	if (!r && is_dumped && l.databases.nr)
		r = store_databases(&l);
	if (r)
		reasons_add(reasons, "unknown: the SQLite databases cannot be listed: %s",
			    strerror(-r));
	mounts_release(&l.mounts);
	free(l.before.v);
	free(l.databases.v);
}

static void check_files(struct source *s, struct reasons *reasons)
{
	look(s, reasons, false);
}

static void pack_files(struct source *s, struct reasons *reasons)
{
	look(s, reasons, true);
}

static void release(struct source *s)
{
	struct state *state = s->transfers.state[TRANSFER_device];

	if (!state)
		return;
	if (state->layers >= 0)
		close(state->layers);
	free(state->target_mounts);
	free(state);
}

/* ---- the target ---- */

static int unpack_files(struct target *t, int images, int layers)
{
	struct databases d = { 0 };
	int r = databases_load(&d, images);

	if (!r && d.nr)
		r = databases_store(&d, layers);
	if (!r && d.nr)
		r = databases_announce(&d, t->svc->conf.cfs_type, t->move);
	if (r == -ENOTTY)
		log_warn("migrate", "a process with an SQLite database cannot move here until the "
				    "cluster's files are mounted again with this version of CFS");
	free(d.v);
	return r;
}

const struct transfer device_transfer = {
	.skips = SKIP_EPOCHS | SKIP_VMS,
	.handlers = handlers,
	.source_stage[SOURCE_STAGE_CHECK] = ask_target,
	.check_files = check_files,
	.pack_files = pack_files,
	.source_release = release,
	.unpack_files = unpack_files,
};
