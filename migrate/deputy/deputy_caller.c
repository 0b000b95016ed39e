/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/deputy_caller.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/files/private.h"
#include "migrate/process/rights.h"
#include "migrate/process/tree.h"

static bool is_same(pid_t one, pid_t other, const char *what)
{
	/* A directory may be its mount's root in several places. */
	const unsigned mask = STATX_INO | STATX_MNT_ID;
	struct statx a, b;

	return !statx(AT_FDCWD, PROC_PATH("%d/%s", one, what), 0, mask, &a) &&
	       !statx(AT_FDCWD, PROC_PATH("%d/%s", other, what), 0, mask, &b) &&
	       a.stx_dev_major == b.stx_dev_major && a.stx_dev_minor == b.stx_dev_minor &&
	       a.stx_ino == b.stx_ino && a.stx_mnt_id == b.stx_mnt_id;
}

/*
 * What confines the caller here would not confine a job on another node. UNCONFINED is a process
 * outside any sandbox. Root may have its own mounts and a filter of system calls (globalview): it
 * can read the node's key, and so could do without a deputy.
 */
static bool is_confined(const struct ucred *peer, pid_t unconfined, bool counts_mounts)
{
	static const char *const places[] = { "ns/user", "ns/pid", "ns/net", "ns/ipc",
					      "ns/uts",	 "root",   "ns/mnt" };
	size_t nr = ARRAY_LEN(places) - (peer->uid && counts_mounts ? 0 : 2);
	struct proc_status s;

	for (size_t i = 0; i < nr; i++)
		if (!is_same(peer->pid, unconfined, places[i]))
			return true;
	return proc_status_read(peer->pid, &s) || (peer->uid && (s.no_new_privs || s.seccomp));
}

/* The same directory, and the top of its mount namespace: a chroot would hide other mounts. */
static bool has_our_root(pid_t pid)
{
	const char *root = PROC_PATH("%d/root", pid);
	struct stat ours, its;
	char name[2];

	return !stat("/", &ours) && !stat(root, &its) && ours.st_dev == its.st_dev &&
	       ours.st_ino == its.st_ino && readlink(root, name, sizeof(name)) == 1;
}

/* Slurm gives a job its own mounts to keep /tmp tidy. Other mount namespaces may hide files. */
static bool is_below_slurm(pid_t pid)
{
	char exe[PATH_MAX];

	while ((pid = tree_parent(pid)) > 1)
		if (!rights_owner(pid))
			return !proc_exe(pid, exe, sizeof(exe)) &&
			       strstr(basename(exe), "slurmstepd");
	return false;
}

/* The namespaces of a job are no sandbox: only a process that was in none can have become a job. */
int caller_find(struct caller *c, const char *state_dir, const struct ucred *peer)
{
	int r;

	*c = (struct caller){ .root_dir = -1 };
	if (!is_confined(peer, getpid(), true))
		return 0;
	if (!is_confined(peer, getpid(), false) && has_our_root(peer->pid) &&
	    is_below_slurm(peer->pid)) {
		c->has_own_mounts = true;
		c->root_dir = private_root(peer->pid);
		return c->root_dir < 0 ? c->root_dir : 0;
	}
	r = jobs_new(state_dir, &c->jobs);
	if (!r)
		r = jobs_refresh(c->jobs);
	if (r < 0)
		return r;
	c->job = jobs_by_pidns(c->jobs, tree_namespace(peer->pid, "pid"));
	if (!c->job || is_confined(peer, c->job->root, true))
		return -EPERM;
	c->root_dir = private_root(peer->pid);
	return c->root_dir < 0 ? c->root_dir : 0;
}

void caller_release(struct caller *c)
{
	if (c->jobs)
		jobs_free(c->jobs);
	cleanup_close_p(&c->root_dir);
	*c = (struct caller){ .root_dir = -1 };
}

int caller_resolve_pid(const struct caller *c, const struct node_identity *node, uint32_t *pid)
{
	const struct tree_proc *found = NULL;
	_cleanup_tree_ struct tree tree = { 0 };
	int r;

	if (!c->job || cpid_is_cluster(node->pid_bits, *pid))
		return 0;
	r = tree_read(&tree, c->job->root);
	/* The first one is cfs-job. */
	for (size_t i = 1; !r && !found && i < tree.nr; i++)
		if ((uint32_t)tree.procs[i].nspid == *pid &&
		    tree_namespace(tree.procs[i].pid, "pid") == c->job->pidns)
			found = &tree.procs[i];
	if (found)
		*pid = job_cpid(c->job, node->pid_bits, node->id, *pid, (uint32_t)found->pid);
	else if (!r)
		r = -ESRCH;
	return r;
}

bool caller_has_own_dir(const struct caller *c, const char *path)
{
	struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT };
	_cleanup_close_ int dir = -1;
	struct stat jobs, nodes;

	if (!c->job && !c->has_own_mounts)
		return false;
	dir = (int)syscall(SYS_openat2, c->root_dir, path, &how, sizeof(how));
	if (dir < 0 || fstat(dir, &jobs))
		return c->has_own_mounts;
	if (c->has_own_mounts && faccessat(dir, ".", W_OK, 0))
		return true;
	return stat(path, &nodes) || jobs.st_dev != nodes.st_dev || jobs.st_ino != nodes.st_ino;
}
