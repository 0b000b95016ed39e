/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The end of an original that the target has taken over, and what stays of it. A whole job leaves nothing here: whoever waits for it
 * follows it. Of every other tree the root has a parent that knows nothing, so a stub takes its place (docs/design/migration.md, "The stub").
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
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

static void closed(uv_handle_t *h)
{
	source_unpend(h->data);
}

static void placed(uv_process_t *p, int64_t status, int sig)
{
	struct source *s = p->data;

	if (status || sig) {
		log_warn("migrate", "moved process %u has no stub on this node, so its parent sees it as killed", s->p.cpid);
		record_kill_procs(&s->rec);
	}
	is_over(s);
	uv_close((uv_handle_t *)p, closed);
}

static int start_deputy(struct source *s)
{
	const struct service_conf *conf = &s->svc->conf;
	char program[4096], name[] = "cfs-deputy", node[16], pid[16], start[32];
	char *args[] = { name, (char *)(uintptr_t)conf->state_dir, node, s->job, pid, start, s->rec.cgroup, s->rec.pipes, s->images_path, NULL };
	uv_stdio_container_t io[] = { { .flags = UV_IGNORE }, { .flags = UV_IGNORE }, { .flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO } };
	uv_process_options_t o = { .file = program, .args = args, .stdio = io, .stdio_count = 3, .exit_cb = placed };
	uint64_t started;
	pid_t root;
	int r = record_root(&s->rec, &root, &started);

	if (r)
		return r;
	snprintf(program, sizeof(program), "%s/cfs-deputy", conf->programs);
	snprintf(node, sizeof(node), "%u", s->rec.target);
	snprintf(pid, sizeof(pid), "%d", root);
	snprintf(start, sizeof(start), "%" PRIu64, started);
	s->deputy.data = s;
	s->pending++;
	r = uv_spawn(s->svc->loop, &s->deputy, &o);
	if (r)
		uv_close((uv_handle_t *)&s->deputy, closed);
	return r;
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
