/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/plan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/plan/plan_inet.h"
#include "migrate/plan/plan_rings.h"
#include "migrate/plan/plan_watches.h"
#include "migrate/plan/files.h"
#include "migrate/plan/nscd.h"
#include "migrate/plan/replaced.h"
#include "migrate/plan/plan_relay.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/goto_file.h"
#include "migrate/process/limits.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/segment.h"

#define VFORK_TRIES 20

struct checker {
	const struct plan_conf *conf;
	const struct tree *tree;
	struct reasons *reasons;
	struct mounts mounts;
	struct objects objects;
	struct plan_devs cfs;
	uint64_t tty; /* the session's, when the tree's first process has it at one of its standard streams */
	char *locks; /* for plan_locks_check_map() */
	char cgroup[CGROUP_PATH_MAX]; /* of the tree's root */
};

static int add_object(struct checker *c, const char *reason, unsigned by, const struct held *h)
{
	return objects_add(&c->objects, reason, by, h) ? 0 : -ENOMEM;
}

/* SQLite with a rollback journal (byte 18 is 1) refuses every change once its file has another inode number, as a copy has. */
static bool is_bound_to_inode(const struct held *h)
{
	_cleanup_close_ int fd = h->kind == HELD_FD && S_ISREG(h->mode) && h->nlink && (h->flags & O_ACCMODE) == O_RDWR ? held_dup(h) : -1;

	return fd >= 0 && private_has(fd, 0, "SQLite format 3", 16) && private_has(fd, 18, "\1", 1);
}

/* A copy travels, and who stays has the other one: that will do only for those who read, and for logs. */
static int check_private(struct checker *c, const struct held *h)
{
	/* Home's own file is shared as before, except through a mapping. One without a name cannot be found there. */
	if (plan_stays_at_home(&c->cfs, h))
		return S_ISREG(h->mode) && (h->kind == HELD_MAP || !h->nlink) ? add_object(c, "shared-file", BY_INODE | BY_MAP, h) : 0;
	if (h->size > PRIVATE_MAX && S_ISREG(h->mode) && plan_must_travel(h) && !(c->conf->is_checkpoint && h->nlink) &&
	    !c->cfs.saved.len)
		reasons_add(c->reasons, "local-file of %d %s: at most %u MB of private files can move, put it on /cluster",
			    h->pid, h->link,
			    PRIVATE_MAX >> 20);
	else if (is_bound_to_inode(h))
		reasons_add(c->reasons, "local-file of %d %s: SQLite would not write to a copy of it, put it on /cluster", h->pid, h->link);
	return S_ISREG(h->mode) ? add_object(c, "shared-file", BY_INODE | BY_MAP, h) : 0;
}

static bool travels_as_copy(const struct checker *c, const struct held *h)
{
	return replaced_is_unlinked(h) && file_class_of(h, &c->cfs) == FILE_COMPARED;
}

static int check_fd(void *ctx, const struct held *h)
{
	struct checker *c = ctx;
	bool is_private = plan_is_private(&c->cfs, h);
	enum fd_kind kind;
	char name[24];

	if (goto_file_is(h->link))
		return 0;
	plan_tty_check_output(h, c->tree->procs[0].pid, c->tty, c->reasons);
	if (plan_is_pty(h, c->tty))
		return add_object(c, "tty", 0, h);
	if (plan_is_ring(h)) {
		plan_ring_check(h, c->reasons);
		return add_object(c, "io_uring", BY_OPEN | BY_MAP, h);
	}
	if (!is_private && !plan_devs_has(&c->cfs, h->dev) && plan_is_posix_queue(h)) {
		reasons_add(c->reasons, "posix-queue fd %d of %d %s", h->fd, h->pid, h->link);
		return 0;
	}
	if (is_private && check_private(c, h))
		return -ENOMEM;
	if (plan_locks_check_fd(c->conf, &c->cfs, h, &c->objects, c->reasons))
		return -ENOMEM;
	if (travels_as_copy(c, h)) {
		replaced_check(h, c->reasons);
		return add_object(c, "shared-offset", BY_OPEN, h);
	}
	if (plan_place_of(&c->cfs, h))
		plan_foreign_check(h, c->reasons);
	kind = plan_fd_check(h, is_private || plan_devs_has(&c->cfs, h->dev) || plan_place_of(&c->cfs, h), c->tty, c->reasons);
	if (kind != FD_REFUSED)
		plan_mounts_check(&c->mounts, h, c->reasons);
	switch (kind) {
	case FD_FIFO: return add_object(c, "fifo", BY_INODE, h);
	case FD_PIPE: return add_object(c, "pipe", BY_INODE, h);
	case FD_SOCKET: return add_object(c, "ext-unix-socket", BY_INODE, h);
	case FD_FILE: return add_object(c, "shared-offset", BY_OPEN, h);
	case FD_MEMORY: return add_object(c, "shared-memory", BY_INODE | BY_MAP, h);
	case FD_EVENTS:
		plan_anon_name(h->link, name, sizeof(name));
		return add_object(c, name, BY_OPEN, h);
	case FD_PIDFD:
		if (h->target > 0 && !tree_has(c->tree, h->target))
			reasons_add(c->reasons, "pidfd fd %d of %d refers to process %d, which does not move",
				    h->fd, h->pid, h->target);
		return 0;
	case FD_FINE:
	case FD_REFUSED: break;
	}
	return 0;
}

static int check_map(void *ctx, const struct held *h)
{
	struct checker *c = ctx;
	bool written = h->shared && h->flags == O_RDWR;

	if (nscd_is_cache(h))
		return 0;
	plan_locks_check_map(c->conf, &c->cfs, c->tree, h, &c->locks, c->reasons);
	if (plan_is_ring(h))
		plan_ring_check(h, c->reasons);
	else if (!strncmp(h->link, "anon_inode:", 11))
		reasons_add(c->reasons, "device map of %d %s", h->pid, h->link);
	else if (segment_is_name(h->link))
		return 0; /* plan_ipc_check() decides */
	else if (!strncmp(h->link, "/memfd:", 7) || !strncmp(h->link, "/dev/zero", 9))
		return h->shared ? add_object(c, "shared-memory", BY_INODE | BY_MAP, h) : 0;
	else if (plan_devs_has(&c->cfs, h->dev) || plan_place_of(&c->cfs, h))
		/* What is written through a mapping of one node is not seen in a mapping of another one. */
		return written ? add_object(c, "shared-map", BY_MAP, h) : 0;
	else if (plan_is_private(&c->cfs, h))
		return h->shared ? check_private(c, h) : 0;
	else if (!strncmp(h->link, "/dev/", 5) && strncmp(h->link, "/dev/shm/", 9))
		reasons_add(c->reasons, "device map of %d %s", h->pid, h->link);
	else if (travels_as_copy(c, h))
		replaced_check(h, c->reasons);
	else if (strstr(h->link, " (deleted)"))
		reasons_add(c->reasons, "gone-file map of %d %s", h->pid, h->link);
	else if (written)
		reasons_add(c->reasons, "%s map of %d %s", plan_local_reason(h->link), h->pid, h->link);
	else if (h->shared)
		replaced_check(h, c->reasons);
	return 0;
}

static int check_cwd(void *ctx, const struct held *h)
{
	struct checker *c = ctx;

	if (h->kind == HELD_CWD && h->link[held_name_len(h->link)])
		reasons_add(c->reasons, "gone-file cwd of %d %s", h->pid, h->link);
	return 0;
}

static void check_namespaces(struct checker *c, pid_t pid)
{
	/* Not "time": CRIU restores into one with offsets, so that the monotonic clock goes on. */
	static const char *const same[] = { "user", "uts", "cgroup" };
	const char *other[sizeof(same) / sizeof(same[0]) + 4];
	size_t nr = 0;

	if (tree_namespace(pid, "net") != c->conf->netns)
		other[nr++] = "net";
	for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++)
		if (tree_namespace(pid, same[i]) != tree_namespace(getpid(), same[i]))
			other[nr++] = same[i];
	if (tree_namespace(pid, "pid") != c->conf->pidns || tree_namespace(pid, "pid_for_children") != c->conf->pidns)
		other[nr++] = "pid";
	if (tree_namespace(pid, "mnt") != c->conf->mntns)
		other[nr++] = "mnt";
	if (tree_namespace(pid, "ipc") != c->conf->ipcns)
		other[nr++] = "ipc";
	/* A child that ended meanwhile is in none at all, and will not be moved. */
	if (nr && !tree_namespace(pid, "pid"))
		return;
	for (size_t i = 0; i < nr; i++)
		reasons_add(c->reasons, "namespace %s of %d", other[i], pid);
}

static void check_status(struct checker *c, pid_t pid)
{
	struct proc_status s;

	if (proc_status_read(pid, &s))
		return;
	if (s.tracer && s.tracer != c->conf->tracer)
		reasons_add(c->reasons, "ptraced %d by %d", pid, s.tracer);
	if (s.ns_depth && !s.nssid)
		reasons_add(c->reasons, "session of %d: its leader is outside of its pid namespace", pid);
}

/* A parent in vfork(2) cannot be stopped before its child calls exec(2); CRIU would wait for it with the others stopped. */
static bool is_in_vfork(pid_t pid, pid_t tid)
{
	long nr = tree_thread_call(pid, tid).nr;

#ifdef SYS_vfork
	if (nr == SYS_vfork)
		return true;
#endif
	return nr == SYS_clone || nr == SYS_clone3;
}

static void check_thread(struct checker *c, pid_t pid, pid_t tid)
{
	struct proc_status s;
	int tries;

	if (proc_status_read_thread(pid, tid, &s) || s.state != 'D')
		return;
	for (tries = 0; tries < VFORK_TRIES && is_in_vfork(pid, tid); tries++)
		usleep(1000);
	if (tries == VFORK_TRIES)
		reasons_add(c->reasons, "vfork of %d: its child has not called exec", pid);
}

static void check_threads(struct checker *c, pid_t pid)
{
	_cleanup_dir_ DIR *threads = c->conf->tracer ? NULL : tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid)
		check_thread(c, pid, tid);
}

/* By its flags: a process on its way out has no executable either, and is no obstacle. */
static bool is_kernel_thread(pid_t pid)
{
	enum { PF_KTHREAD = 0x00200000 };
	struct proc_stat st;

	return !proc_stat_read(pid, &st) && st.flags & PF_KTHREAD;
}

static bool is_daemon(const char *program)
{
	return !strcmp(program, "criu") || (own_programs_have(program) && strcmp(program, "cfs"));
}

/* True when it is worth looking further. */
static bool check_what(struct checker *c, pid_t pid)
{
	char link[4096];

	if (pid == 1) {
		reasons_add(c->reasons, "init process 1 belongs to its node");
		return false;
	}
	if (proc_exe(pid, link, sizeof(link))) {
		if (is_kernel_thread(pid))
			reasons_add(c->reasons, "kernel-thread %d", pid);
		return false;
	}
	if (tree_is_stub(pid)) {
		reasons_add(c->reasons, "stub %d: the process itself runs on another node", pid);
		return false;
	}
	if (is_daemon(basename(link))) {
		reasons_add(c->reasons, "daemon %d is %s, a part of its node", pid, basename(link));
		return false;
	}
	if (text_file_read_link(PROC_PATH("%d/root", pid), link, sizeof(link)) && strcmp(link, "/"))
		reasons_add(c->reasons, "chroot of %d %s", pid, link);
	held_paths(pid, check_cwd, c);
	return true;
}

/* The tree goes into one cgroup, and comes back to one when it stays. */
static void check_cgroup(struct checker *c, pid_t pid)
{
	char dir[CGROUP_PATH_MAX], top[CGROUP_PATH_MAX];
	pid_t root = c->tree->procs[0].pid;

	if (cgroup_top(top))
		return;
	if (cgroup_of(pid, dir)) {
		struct tree_proc now;

		if (tree_proc_read(pid, &now) || now.state == 'Z')
			return; /* it has ended, and perhaps its cgroup, too */
		reasons_add(c->reasons, "cgroup of %d: its name is too long, or has a blank", pid);
		return;
	}
	if (pid == root)
		strcpy(c->cgroup, dir);
	if (strcmp(c->cgroup, dir))
		reasons_add(c->reasons, "cgroup of %d: it is in %s, not in the cgroup of process %d",
			    pid, dir + strlen(top), root);
	else if (pid == root && limits_have_disk(top, dir))
		reasons_add(c->reasons, "cgroup of %d: its io.max limit refers to the disks of this node", pid);
}

static int check_process(struct checker *c, const struct tree_proc *p, bool is_root)
{
	int r;

	if (p->state == 'Z' && !tree_has_ended(p->pid)) {
		reasons_add(c->reasons, "zombie-leader %d: its main thread has ended, others have not", p->pid);
		return 0;
	}
	if (p->state == 'Z')
		return is_root ? -ESRCH : 0;
	if (!check_what(c, p->pid))
		return 0;
	check_status(c, p->pid);
	check_threads(c, p->pid);
	check_cgroup(c, p->pid);
	check_namespaces(c, p->pid);
	r = plan_snapshots_check(&c->mounts, p->pid, c->reasons) ?: held_maps(p->pid, check_map, c);
	return r ? r : held_fds(p->pid, check_fd, c);
}

int plan_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons)
{
	struct checker c = { .conf = conf, .tree = tree, .reasons = reasons };
	int r;

	if (conf->is_vm)
		return plan_vm_check(conf, tree, reasons);
	r = plan_mounts_read(&c.mounts, tree->procs[0].pid);
	if (conf->devs)
		c.cfs = *conf->devs;
	else
		plan_devs_of_tree(tree, conf->cfs_type, conf->as_copies, &c.cfs);
	if (plan_awaits_home(&c.cfs, tree, reasons)) {
		mounts_release(&c.mounts);
		return reasons->err;
	}
	if (plan_tty_streams(tree->procs[0].pid))
		c.tty = tree_terminal(tree->procs[0].pid);
	for (size_t i = 0; i < tree->nr && !r; i++)
		r = check_process(&c, &tree->procs[i], i == 0);
	if (!r)
		r = objects_check_relayed(&c.objects, conf, tree->procs[0].pid, reasons);
	objects_check_ptys(&c.objects, tree->procs[0].pid, c.tty, reasons);
	if (conf->is_move)
		objects_check_stopped_ptys(&c.objects, reasons);
	if (!r)
		r = objects_check_sockets(&c.objects, &c.cfs, reasons);
	if (!r)
		r = objects_check(&c.objects, conf, tree, reasons);
	if (!r)
		r = plan_inet_check(conf, tree, reasons);
	if (!r)
		r = plan_ipc_check(conf, tree, reasons);
	if (!r)
		r = plan_address_check(conf, tree, reasons);
	if (!r && (conf->is_move || !c.cfs.homefs))
		plan_watches_check(&c.cfs, tree, conf->is_move, reasons);
	objects_release(&c.objects);
	mounts_release(&c.mounts);
	free(c.locks);
	reasons_fold(reasons);
	reasons_advise(reasons);
	return r ? r : reasons->err;
}
