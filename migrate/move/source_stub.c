/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The end of an original that the target has taken over, and what stays of it. A whole job leaves nothing here: whoever waits for it
 * follows it. Of every other tree the root has a parent that knows nothing, so a stub takes its place (docs/design/migration.md, "The stub").
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "migrate/process/cgroup.h"
#include "migrate/move/source_internal.h"

/* Who was in its cgroup but not of the tree (an orphan of its past) goes on. */
static void is_over(struct source *s)
{
	cgroup_freeze(s->rec.cgroup, false);
	cgroup_leave(s->rec.cgroup);
	images_remove(s->images_path);
	source_feed(s, SOURCE_ENDED);
}

static void placed(void *ctx, int status, int sig)
{
	struct source *s = ctx;

	if (status || sig) {
		log_warn("migrate", "moved process %u has no stub on this node, so its parent sees it as killed", s->p.cpid);
		record_kill_procs(&s->rec);
	}
	is_over(s);
	source_unpend(s);
}

static int start_deputy(struct source *s)
{
	uint64_t started = 0;
	pid_t root = 0;
	int r = record_root(&s->rec, &root, &started);
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-deputy", s->svc->conf.state_dir, SPAWN_NUMBER("%u", s->rec.target), s->job, SPAWN_NUMBER("%d", root),
			   SPAWN_NUMBER("%" PRIu64, started), s->rec.cgroup, s->rec.pipes, s->images_path),
		SPAWN_FDS(-1, -1, STDERR_FILENO), .exited = placed, .ctx = s
	};

	r = r ? r : service_spawn(s->svc, o);
	if (r < 0)
		return r;
	s->pending++;
	return 0;
}

void source_end_original(struct source *s)
{
	int r = s->whole ? 0 : start_deputy(s);

	if (!s->whole && !r)
		return;
	if (r)
		log_warn("migrate", "cannot start cfs-deputy for process %u: %s", s->p.cpid, strerror(-r));
	record_kill_procs(&s->rec);
	is_over(s);
}
