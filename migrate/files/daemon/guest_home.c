/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts cfs-home for a guest: to show it the files of its home, to repeat its locks, and to give back what it has changed. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/process/detached_mount.h"
#include "common/log.h"
#include "migrate/guest/context.h"
#include "migrate/guest/guest.h"
#include "migrate/guest/progress.h"
#include "migrate/files/daemon/guest_home.h"
#include "migrate/files/homefs/homefs.h"

/* SAID: lines for its user. */
typedef void (*guest_given)(void *ctx, int status, const char *said);

struct errand {
	char job[JOB_ID_MAX];
	int said; /* has what its user should know; -1 */
	guest_given done;
	void *ctx;
};

static void errand_free(struct errand *e)
{
	cleanup_close_p(&e->said);
	free(e);
}

static void exited(void *ctx, int status, int sig)
{
	struct errand *e = ctx;
	char text[WIRE_STR_MAX + 1];
	off_t end = lseek(e->said, 0, SEEK_END);
	/* The last line says where files are kept. */
	ssize_t n = pread(e->said, text, WIRE_STR_MAX, end > WIRE_STR_MAX ? end - WIRE_STR_MAX : 0);

	text[n > 0 ? n : 0] = 0;
	for (const char *line = text, *nl; (nl = strchr(line, '\n')); line = nl + 1)
		log_warn("migrate", "job %s: %.*s", e->job, (int)(nl - line), line);
	if (e->done)
		e->done(e->ctx, sig ? -EINTR : -status, text);
	errand_free(e);
}

/* FUSE: the descriptor of its mount, or another one that the verb needs; or -1. */
static int spawn(const struct guest *g, const char *verb, int fuse, guest_given done, void *ctx)
{
	const struct service_conf *conf = &g->svc->conf;
	struct errand *e = malloc(sizeof(*e));
	int said = e && fuse < 0 ? memfd_create("cfs-said", MFD_CLOEXEC) : -1, r = -errno;
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-home", conf->state_dir, service_node_name(g->svc, conf->node_id), verb,
			   SPAWN_NUMBER("%d", g->job.root), SPAWN_NUMBER("%d", g->root)),
		SPAWN_FDS(-1, -1, STDERR_FILENO, g->layers, fuse < 0 ? said : fuse),
		.is_detached = true, .exited = exited, .ctx = e
	};

	if (!e)
		return -ENOMEM;
	*e = (struct errand){ .said = said, .done = done, .ctx = ctx };
	memcpy(e->job, g->job.id, sizeof(e->job));
	if (fuse >= 0 || said >= 0)
		r = service_spawn(g->svc, o);
	if (r < 0)
		errand_free(e);
	return r < 0 ? r : 0;
}

/* Home checks the rights of the job's user. Root's children may be other users, whom this node's kernel must check. */
int guest_mount_home(const struct guest *g, uint32_t uid)
{
	_cleanup_close_ int fuse = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC), view = -1;
	int r = fuse < 0 ? -errno : homefs_store(g->layers, HOMEFS_JOB, g->job.id, strlen(g->job.id));
	char options[128];

	if (r)
		return r;
	snprintf(options, sizeof(options), "source=" HOMEFS_SOURCE ",rootmode=40000,allow_other%s", uid ? "" : ",default_permissions");
	view = detached_mount_fuse(fuse, options, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV);
	r = view < 0 ? view : spawn(g, "files", fuse, NULL, NULL);
	return r ? r : TAKE_FD(view);
}

/* A job that is back on the node of its files has no base. */
static bool has_home(const struct guest *g)
{
	return homefs_has(g->layers, PRIVATE_BASE);
}

struct mirror_owner {
	struct service *svc;
	char job[JOB_ID_MAX];
};

/* A mirror ends by itself only with its job, or if that has another one. */
static void mirror_ended(void *ctx, int status, const char *said)
{
	_cleanup_free_ struct mirror_owner *owner = ctx;
	struct guest *g = guest_by_id(owner->svc, owner->job);

	(void)said;
	if (g && status)
		g->lacks_mirror = true;
}

/* ANSWER is as for lock_mirror_serve(), or -1. */
static int start_mirror(const struct guest *g, int answer)
{
	struct mirror_owner *owner = malloc(sizeof(*owner));
	int r;

	if (!owner)
		return -ENOMEM;
	owner->svc = g->svc;
	memcpy(owner->job, g->job.id, sizeof(owner->job));
	r = spawn(g, "locks", answer, mirror_ended, owner);
	if (r)
		free(owner);
	return r;
}

void guest_mirror_locks(struct guest *g)
{
	const int r = has_home(g) && !g->went_to ? start_mirror(g, -1) : 0;

	if (r && !g->lacks_mirror)
		log_warn("migrate", "the locks of job %s do not yet apply on its home node: cannot start cfs-home: %s", g->job.id, strerror(-r));
	g->lacks_mirror = r;
}

int guest_mirror_locks_early(const struct guest *g)
{
	int ends[2], r;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	r = start_mirror(g, ends[1]);
	close(ends[1]);
	if (r)
		close(ends[0]);
	return r ?: ends[0];
}

bool guest_awaits_home(const struct guest *g, struct move_progress *ret)
{
	_cleanup_free_ char *home = NULL;

	if (g->layers < 0 || homefs_load(g->layers, HOMEFS_WAITING, &home) != sizeof(ret->source))
		return false;
	*ret = (struct move_progress){ .phase = MOVE_PHASE_WAIT };
	memcpy(&ret->source, home, sizeof(ret->source));
	return true;
}

/* DONE (may be NULL) is called once, perhaps before return. */
static void give_back(const struct guest *g, guest_given done, void *ctx)
{
	bool gives = has_home(g);
	int r = !gives ? 0 : spawn(g, "end", -1, done, ctx);

	if (r)
		log_error("migrate", "the private files of job %s are not copied back to its home node: cannot start cfs-home: %s",
			  g->job.id, strerror(-r));
	if (done && (r || !gives))
		done(ctx, r, "");
}

void guest_give_back_at_end(const struct guest *g)
{
	give_back(g, NULL, NULL);
}

static void given(void *rq, int status, const char *said)
{
	rpc_reply(rq, status, &(struct msg_job_files_rep){ said });
}

void guest_on_files(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct guest *g = guest_by_id(ctx, ((const struct msg_job_files_req *)msg)->job);

	(void)conn;
	if (g)
		give_back(g, given, rq);
	else
		rpc_reply(rq, -ESRCH, NULL);
}
