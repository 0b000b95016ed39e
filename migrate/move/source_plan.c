/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Why a tree cannot move, found out in a worker: it has as many processes and files as its user likes, and everybody else's moves wait on
 * the loop.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "migrate/net/guest/guest_address.h"
#include "migrate/plan/plan.h"
#include "migrate/move/source_depends.h"
#include "migrate/move/source_internal.h"
#include "migrate/process/mobility.h"
#include "migrate/guest/pins.h"

#define LOOKS_MAX 2 /* more */
#define LOOK_AGAIN_US 50000
#define EPOCH_POLL_MS 2

struct planning {
	uv_work_t work;
	uv_timer_t wait; /* for the end of an epoch */
	struct service *svc;
	struct source_params params; /* its guest may end meanwhile: `job` finds it again */
	char job[JOB_ID_MAX];
	struct plan_place place;
	char criu_problem[CRIU_PROBLEM_MAX]; /* "": none */
	struct tree tree;
	struct reasons reasons;
	struct plan_logs logs;
	uint64_t pipes[3];
	int error;
	source_planned done;
	void *ctx;
};

struct plan_place source_place(const struct guest *guest)
{
	return guest ? (struct plan_place){ .job = guest->job.root, .first = guest->root, .has_address = guest_has_address(guest), .is_vm = guest->is_vm } : (struct plan_place){ 0 };
}

struct plan_conf source_plan_conf(const struct service_conf *conf, enum source_kind kind, const struct plan_place *place, const struct tree *tree,
				  uint64_t ret_pipes[3])
{
	pid_t ns_of = place->job ? place->job : getpid();

	return (struct plan_conf){
		.cfs_type = conf->cfs_type,
		.node = conf->node_id,
		.pidns = tree_namespace(ns_of, "pid"),
		.mntns = tree_namespace(ns_of, "mnt"),
		.ipcns = tree_namespace(ns_of, "ipc"),
		.netns = tree_namespace(place->job ? place->job : gettid(), "net"),
		.has_address = place->has_address,
		.is_vm = place->is_vm,
		.is_move = kind == SOURCE_MOVE,
		.is_checkpoint = kind == SOURCE_CHECKPOINT,
		.relay = tree->procs[0].nspid == place->first ? place->job : 0,
		.pipes = ret_pipes,
	};
}

/* Names the root by its cluster pid: a write to that lock, from any node, frees the descendants too. */
static void check_locked(const struct tree *tree, uint32_t cpid, struct reasons *reasons)
{
	for (size_t i = 0; i < tree->nr; i++) {
		if (tree->procs[i].state == 'Z' || !(mobility_of(tree->procs[i].pid).is_locked || pins_have(&tree->procs[i])))
			continue;
		reasons_add(reasons, "locked process %u %s pinned to its node", cpid, i ? "has a descendant that is" : "is");
		return;
	}
}

static void look(struct planning *p)
{
	struct plan_conf conf;

	free(p->reasons.text);
	p->reasons = (struct reasons){ 0 };
	p->logs.nr = 0;
	depends_release(p->params.depends);
	p->error = tree_read(&p->tree, p->params.root);
	if (p->error)
		return;
	conf = source_plan_conf(&p->svc->conf, p->params.kind, &p->place, &p->tree, p->pipes);
	conf.depends = p->params.depends;
	conf.logs = &p->logs;
	if (*p->criu_problem)
		reasons_add(&p->reasons, "%s", p->criu_problem);
	if (p->params.kind == SOURCE_MOVE)
		check_locked(&p->tree, p->params.cpid, &p->reasons);
	p->error = plan_check(&conf, &p->tree, &p->reasons);
	if (conf.depends)
		source_depends_add_files(&conf, &p->tree);
}

/* [worker] A process that is just being born, or ends, has what it will not have in a moment: a reason is one that stays. */
static void make_plan(uv_work_t *work)
{
	struct planning *p = work->data;

	look(p);
	if (p->params.depends && !p->params.dry)
		return; /* the reasons are not wanted */
	for (int i = 0; i < LOOKS_MAX && !p->error && p->reasons.text; i++) {
		usleep(LOOK_AGAIN_US);
		look(p);
	}
}

static void plan_made(uv_work_t *work, int status)
{
	struct planning *p = work->data;

	p->params.guest = *p->job ? guest_by_id(p->svc, p->job) : NULL;
	if (p->params.depends && !status && !p->error)
		source_depends_add(p->svc, &p->params, &p->tree, p->pipes);
	p->done(p->ctx, status ? status : p->error, &p->tree, &p->logs, p->reasons.text);
	tree_release(&p->tree);
	free(p->reasons.text);
	free(p);
}

/* A paired job is stopped for each epoch. The plan would take CRIU for a debugger. */
static bool must_await_epoch(const struct planning *p)
{
	const struct source *s;

	LL_FOREACH(p->svc->sources, s)
		if (s->p.kind == SOURCE_EPOCH && s->done && s->p.guest && !strcmp(s->p.guest->job.id, p->job))
			return p->params.kind != SOURCE_EPOCH;
	return false;
}

static void epoch_ended(uv_handle_t *timer)
{
	struct planning *p = timer->data;

	uv_queue_work(p->svc->loop, &p->work, make_plan, plan_made);
}

static void await_epoch(uv_timer_t *timer)
{
	if (!must_await_epoch(timer->data))
		uv_close((uv_handle_t *)timer, epoch_ended);
}

int source_plan(struct service *svc, const struct source_params *params, source_planned done, void *ctx)
{
	const char *problem = criu_problem(&svc->criu, CFS_CRIU_PATH);
	struct planning *p = calloc(1, sizeof(*p));
	struct tree_proc root;
	int r;

	if (!p)
		return -ENOMEM;
	p->work.data = p;
	p->svc = svc;
	p->params = *params;
	if (!params->cpid && !tree_proc_read(params->root, &root))
		p->params.cpid = guest_cpid(svc, params->guest, root.nspid, root.pid);
	snprintf(p->job, sizeof(p->job), "%s", params->guest ? params->guest->job.id : "");
	p->place = source_place(params->guest);
	snprintf(p->criu_problem, sizeof(p->criu_problem), "%s", problem ? problem : "");
	p->done = done;
	p->ctx = ctx;
	tree_init(&p->tree);
	if (must_await_epoch(p)) {
		uv_timer_init(svc->loop, &p->wait);
		p->wait.data = p;
		return uv_timer_start(&p->wait, await_epoch, EPOCH_POLL_MS, EPOCH_POLL_MS);
	}
	r = uv_queue_work(svc->loop, &p->work, make_plan, plan_made);
	if (r)
		free(p);
	return r;
}
