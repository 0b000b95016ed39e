/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Without the watch a restart stops at each file that has changed, so a failure is only logged. */
#include "migrate/files/daemon/watch_writers.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "cluster/local/authors.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "migrate/dump/reset.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/move/source_state.h"

#define TIMEOUT_MS 5000

static void answered(void *source, int status, const void *rep)
{
	(void)status, (void)rep;
	source_stage_release(source);
}

/* A process keeps its pid at home when it moves later, but the first process of a job does not. */
void watch_writers_ask(struct source *s)
{
	const struct source_dirs *dirs = source_dirs_of(s);
	struct msg_watch_writers_req req = { .first = s->p.guest ? 0 : (uint32_t)s->p.root };

	if (s->error || !dirs || !dirs->has_saved)
		return;
	req.author = reset_load_author(s->images_path);
	req.paths = wire_blob_of(&dirs->written);
	if (req.author == AUTHOR_NONE)
		return;
	source_stage_hold(s);
	service_call(s->svc, dirs->home, MSG_watch_writers, &req, TIMEOUT_MS, answered, s);
}

static void begun(void *rq, int status, int signo)
{
	if (status || signo)
		log_warn("migrate", "cannot watch the local files of a saved job: %s",
			 strerror(signo ? EINTR : status));
	rpc_reply(rq, 0, NULL);
}

void watch_writers_serve(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_watch_writers_req *req = msg;
	struct service *svc = ctx;
	_cleanup_close_ int paths = memfd_create("paths", MFD_CLOEXEC);
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-home", svc->conf.state_dir,
			   service_node_name(svc, svc->conf.node_id), "writers",
			   SPAWN_NUMBER("%u", req->first), SPAWN_NUMBER("%u", req->author)),
		SPAWN_FDS(-1, -1, STDERR_FILENO, paths),
		.is_detached = true,
		.exited = begun,
		.ctx = rq,
	};
	int r = paths < 0 ? -errno : file_write_all(paths, req->paths.p, req->paths.len, 0);

	(void)conn;
	svc->has_watched_writers = true;
	r = r ?: service_spawn(svc, o);
	if (r < 0)
		begun(rq, -r, 0);
}
