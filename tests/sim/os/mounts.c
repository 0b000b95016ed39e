/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A machine with a mount: the daemon as fuse/mount.h starts it, on a simulated kernel, and what cfs-holder does for it. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "fuse/kernel/attach.h"
#include "fuse/coherence/loans.h"
#include "fuse/mount.h"
#include "fuse/restart/kept.h"
#include "fuse/delegation/tenure.h"
#include "tests/sim/crossed/crossed.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

static void mounted(void *ctx)
{
	struct machine *m = ctx;

	if (m->run->scenario.is_crossed)
		crossed_mounted(m);
	else
		programs_start(m);
}

static void gone(void *mount)
{
	mount_shutdown(mount);
}

static void removed(void *m)
{
	(void)m;
	abort(); /* no node is */
}

static void must(int r)
{
	assert(r >= 0);
	(void)r;
}

/* ---- what is worth owning is a guess (fuse/delegation/tenure.h, O7), so any other guess must be as safe ---- */

static void make_worthwhile(struct fstree *t, uint64_t ino)
{
	struct vnode *in = vnode_find(t->vnodes, ino);

	if (!in)
		return;
	in->streak = 100;
	in->streak_ms = uv_now(t->loop);
}

WRAPS(tenure_submit);
void __wrap_tenure_submit(struct request *rq)
{
	const struct machine *m = (const void *)((const char *)rq->t->m - offsetof(struct machine, mount));
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);

	if (m->run->scenario.eager && rq->op.core.change) {
		make_worthwhile(rq->t, needs.inodes[0].ino);
		make_worthwhile(rq->t, needs.names[0].parent);
	}
	breaks_submit(rq, __real_tenure_submit);
}

/* ---- so is which directories are quiet; in a run of a few seconds hardly any would be ---- */

WRAPS(loans_is_quiet);
bool __wrap_loans_is_quiet(struct loans *l, uint64_t ino)
{
	return __real_loans_is_quiet(l, ino) || world_chance(os_self->w, 300000);
}

/* ---- the daemon ---- */

static void mount_main(void *arg)
{
	struct machine *m = arg;
	struct mount_conf conf = { .loop = &m->loop,
				   .self = &m->self,
				   .config = m->run->config,
				   .name = m->name,
				   .dir = "/cluster",
				   .ack_copies = m->run->scenario.ack_copies >> m->number & 1,
				   .long_cache = m->run->scenario.long_cache,
				   .relatime = true,
				   .diratime = true,
				   .gone = gone,
				   .removed = removed };

	if (!m->fuse_fd)
		must(attach_fs("sim", conf.dir, 0, NULL, &(struct attach_device){ .loop = -1 }, &m->fuse_fd));
	conf.fd = m->fuse_fd;
	conf.pending_fd = m->pending_fd;
	must(uv_loop_init(&m->loop));
	must(kept_new(m->kept_fd, &conf.kept));
	must(mount_start(&m->mount, &conf));
	uv_run(&m->loop, UV_RUN_DEFAULT);
	mount_release(&m->mount);
	uv_run(&m->loop, UV_RUN_DEFAULT);
	process_kill(&m->daemon);
}

static void start_daemon(void *arg)
{
	struct machine *m = arg;

	world_start(m->p.w, m->daemon.proc);
	task_start(&m->daemon, mount_main, m);
}

void machine_kill_daemon(struct machine *m, uint64_t down_us)
{
	if (process_kill(&m->daemon))
		world_after(m->p.w, 0, down_us, start_daemon, m, NULL);
}

void machine_start(struct run *r, unsigned i)
{
	struct machine *m = r->machines[i] = calloc(1, sizeof(*m));
	const struct node *at = r->nodes[i % SIM_NODES];

	assert(m);
	m->run = r;
	m->number = i;
	snprintf(m->name, sizeof(m->name), "mount%u", i + 1);
	m->self = (struct rpc_self){ r->config->cluster_id, at->p.node_id, RPC_ROLE_CLIENT, m->name };
	m->p = (struct process){ .w = &r->sim.world, .links = r->links, .node_id = at->p.node_id, .host = at->host };
	m->p.kernel = kernel_new(&m->p, SIM_CLIENT(i), r->scenario.busy, mounted, m);
	if (r->scenario.slow_drops)
		kernel_slow_drops(m->p.kernel);
	if (r->scenario.late_sizes)
		kernel_late_sizes(m->p.kernel);
	m->daemon = m->p;
	m->daemon.proc = SIM_CLIENT(i);
	m->kept_fd = memfd_create("kept", MFD_CLOEXEC);
	must(m->kept_fd);
	m->pending_fd = memfd_create("pending", MFD_CLOEXEC);
	must(m->pending_fd);
	start_daemon(m);
}
