/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reasons for System V objects and POSIX message queues that a tree uses, or may use (ipc.h). */
#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "migrate/process/ipc.h"
#include "migrate/process/job_ipc.h"
#include "migrate/process/segment.h"
#include "migrate/plan/plan.h"

#define SLACK_NS 30000000u /* processes and objects are dated by clocks that tick */

static const char *const words[] = {
	[IPC_KIND_MSG] = "sysv-msg",
	[IPC_KIND_SEM] = "sysv-sem",
	[IPC_KIND_SHM] = "sysv-shm",
};

static bool is_in_group(const struct rights *r, uint32_t gid)
{
	for (uint32_t i = 0; i < r->groups.n; i++)
		if (r->groups.v[i] == gid)
			return true;
	return r->gid == gid;
}

/* Root's capabilities are left out, or every object of the node would count against root. */
static bool has_access(const struct rights *r, const struct ipc_perm *perm)
{
	if (r->uid == perm->uid || r->uid == perm->cuid)
		return true;
	return perm->mode & (is_in_group(r, perm->gid) || is_in_group(r, perm->cgid) ? 060 : 006);
}

/* The kernel records the creator of a segment, but only the last users of the other two kinds. */
bool ipc_may_use(const struct ipc_process *p, const struct ipc_object *o)
{
	if (o->kind == IPC_KIND_SHM)
		return false;
	if (p->calls & 1u << o->kind)
		return has_access(&p->rights, &o->perm);
	return p->calls & IPC_CALLS_UNKNOWN && o->perm.cuid == p->rights.uid &&
	       o->changed_s >= p->since_s;
}

static bool is_waiting_for(const struct thread_call *call, const struct ipc_object *o)
{
	if ((int)call->args[0] != o->id)
		return false;
	if (o->kind == IPC_KIND_MSG)
		return call->nr == SYS_msgrcv || call->nr == SYS_msgsnd;
	return o->kind == IPC_KIND_SEM && (call->nr == SYS_semop || call->nr == SYS_semtimedop);
}

static void note_waiters(pid_t pid, struct ipc_objects *objects)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid) {
		const struct thread_call call = tree_thread_call(pid, tid);

		for (size_t i = 0; i < objects->nr; i++)
			if (is_waiting_for(&call, &objects->v[i]))
				objects->v[i].user = pid;
	}
}

static time_t start_of(const struct tree_proc *p)
{
	return (time_t)((nsec_now() - proc_age_ns(p->start) - SLACK_NS) / NSEC_PER_SEC);
}

static void check_possible_uses(pid_t pid, time_t since_s, const struct ipc_objects *objects,
				struct reasons *reasons)
{
	struct ipc_process p = { .calls = ~0u, .since_s = since_s };
	bool is_scanned = false;

	if (rights_of(pid, &p.rights))
		return;
	for (const struct ipc_object *o = objects->v; o < objects->v + objects->nr; o++) {
		if (o->user || !ipc_may_use(&p, o))
			continue;
		/* The files are read only when an object is within the process's reach. */
		if (!is_scanned)
			p.calls = ipc_calls_of_process(pid);
		is_scanned = true;
		if (ipc_may_use(&p, o))
			reasons_add(reasons, "%s id %d may be in use by process %d", words[o->kind],
				    o->id, pid);
	}
}

/* The namespace of a job that is away ends when the job leaves, with everything in it. */
static void check_whole_job(const struct ipc_objects *objects, struct reasons *reasons)
{
	for (const struct ipc_object *o = objects->v; o < objects->v + objects->nr; o++)
		reasons_add(reasons, "%s id %d was created by the job", words[o->kind], o->id);
	if (objects->posix_queue[0])
		reasons_add(reasons, "posix-queue /%s was created by the job",
			    objects->posix_queue);
}

static void check_uses(const struct tree *tree, time_t since_s, struct ipc_objects *objects,
		       struct reasons *reasons)
{
	for (size_t i = 0; i < tree->nr; i++)
		note_waiters(tree->procs[i].pid, objects);
	for (const struct ipc_object *o = objects->v; o < objects->v + objects->nr; o++)
		if (o->user)
			reasons_add(reasons, "%s id %d is used by process %d", words[o->kind],
				    o->id, o->user);
	for (size_t i = 0; i < tree->nr; i++)
		check_possible_uses(tree->procs[i].pid, since_s, objects, reasons);
}

/* A child may have been born since the tree was read. cfs-migrated creates a moved segment. */
static bool is_outside(const struct tree *tree, pid_t pid)
{
	pid_t ancestor = pid;

	while (ancestor > 0 && !tree_has(tree, ancestor))
		ancestor = tree_parent(ancestor);
	/* Asked last, because a process that has ended has neither a parent nor a namespace. */
	return ancestor <= 0 && pid > 0 && pid != getpid() &&
	       tree_namespace(pid, "ipc") == tree_namespace(tree->procs[0].pid, "ipc");
}

/* A process that stays and has attached the segment, created it or used it last; 0: none. */
static pid_t find_outside_user(const struct tree *tree, const struct segment *seg)
{
	_cleanup_dir_ DIR *d = seg->ds.shm_nattch == seg->nr_mappings ? NULL :
									file_open_dir("/proc");

	DIR_FOREACH_NUMBER(d, pid)
		if (is_outside(tree, pid) && segment_is_attached_by(pid, seg->id))
			return pid;
	if (seg->ds.shm_perm.mode & SHM_DEST)
		return 0;
	if (is_outside(tree, seg->ds.shm_cpid))
		return seg->ds.shm_cpid;
	return is_outside(tree, seg->ds.shm_lpid) ? seg->ds.shm_lpid : 0;
}

static bool has_huge_pages(const struct segment *seg)
{
	_cleanup_close_ int fd = segment_open(seg);
	struct statfs fs;

	return fd >= 0 && !fstatfs(fd, &fs) && fs.f_type == HUGETLBFS_MAGIC;
}

/* While the tree runs, its forks and exits change the count of attachments. */
static void check_segment(const struct plan_conf *conf, const struct tree *tree, time_t since_s,
			  const struct segment *seg, struct reasons *reasons)
{
	pid_t user = find_outside_user(tree, seg);

	if (user)
		reasons_add(reasons, "sysv-shm id %d is shared with process %d", seg->id, user);
	else if (conf->tracer && seg->ds.shm_nattch != seg->nr_mappings)
		reasons_add(reasons, "sysv-shm id %d is shared with an unknown process", seg->id);
	else if (seg->ds.shm_ctime < since_s && !(seg->ds.shm_perm.mode & SHM_DEST))
		reasons_add(reasons,
			    "sysv-shm id %d is older than process %d, so others may need it",
			    seg->id, tree->procs[0].pid);
	else if (has_huge_pages(seg))
		reasons_add(reasons, "sysv-shm id %d has huge pages", seg->id);
}

/* Takes the segments that the tree has attached out of OBJECTS: they can move. */
static int check_attached(const struct plan_conf *conf, const struct tree *tree, time_t since_s,
			  struct ipc_objects *objects, struct reasons *reasons)
{
	_cleanup_free_ struct segments *all = malloc(sizeof(*all));
	int r = all ? segments_of(tree, all) : -ENOMEM;
	size_t nr = 0;

	if (r == -E2BIG)
		reasons_add(reasons, "sysv-shm: at most %u segments can move", SEGMENTS_MAX);
	if (r)
		return r == -E2BIG ? 0 : r;
	for (size_t i = 0; i < all->nr; i++)
		check_segment(conf, tree, since_s, &all->v[i], reasons);
	for (size_t i = 0; i < objects->nr; i++)
		if (objects->v[i].kind != IPC_KIND_SHM || !segments_find(all, objects->v[i].id))
			objects->v[nr++] = objects->v[i];
	objects->nr = nr;
	return 0;
}

int plan_ipc_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons)
{
	bool is_isolated = conf->ipcns != tree_namespace(getpid(), "ipc");
	bool is_whole = is_isolated && conf->relay;
	struct ipc_objects objects = { 0 };
	int r;

	/* A process in any other namespace is refused for that, or has ended. */
	if (tree_namespace(tree->procs[0].pid, "ipc") != conf->ipcns)
		return 0;
	r = ipc_list(tree, is_whole, &objects);
	if (!r && objects.has_attached)
		r = check_attached(conf, tree, is_whole ? 0 : start_of(&tree->procs[0]), &objects,
				   reasons);
	if (!r && is_whole)
		check_whole_job(&objects, reasons);
	else if (!r && objects.nr)
		check_uses(tree, is_isolated ? 0 : start_of(&tree->procs[0]), &objects, reasons);
	free(objects.v);
	return r;
}

bool plan_is_posix_queue(const struct held *fd)
{
	return S_ISREG(fd->mode) && held_fs_type(fd) == MQUEUE_MAGIC;
}
