/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whose a process is, and who may look into it: ptrace_may_access() of the kernel, for a reader of whom only user and group are
 * known. He has no capabilities then, unless he is root.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "procfs-cluster/node/local_internal.h"
#include "procfs-cluster/procdir.h"

/* What the user namespace FD is in, whose owner *RET_OWNER is; FD is closed. Negative: it cannot be told. */
static int leave_namespace(int fd, uid_t *ret_owner)
{
	int parent = ioctl(fd, NS_GET_OWNER_UID, ret_owner) < 0 ? -1 : ioctl(fd, NS_GET_PARENT);

	close(fd);
	return parent;
}

/* A namespace of users is its owner's, with all that is in it. */
static bool owns_namespace(const struct local *l, const char *path, uint32_t uid)
{
	int fd = openat(l->proc_fd, path, O_RDONLY | O_CLOEXEC);
	uid_t owner = 0;
	struct stat st;

	while (fd >= 0) {
		fd = leave_namespace(fd, &owner);
		if (fd >= 0 && !fstat(fd, &st) && st.st_ino == l->user_ns) {
			close(fd);
			return owner == uid;
		}
	}
	return false;
}

/* Whether the user and group that its files belong to may look into it: they may not when it can do more than they. */
static bool is_open_to_its_user(struct local *l, uint32_t pid, struct text status, const struct scan_proc *p)
{
	uint64_t user_ns;
	char path[32];

	snprintf(path, sizeof(path), "%u/ns/user", pid);
	if (procdir_inode(l->proc_fd, path, &user_ns) < 0)
		return false;
	if (user_ns != l->user_ns)
		return owns_namespace(l, path, p->file_uid);
	if (status.p)
		return status_is_only_of(status, p->file_uid, p->file_gid);
	snprintf(path, sizeof(path), "%u/status", pid);
	return !local_raw_bulk(l, path) && status_is_only_of(local_text(&l->raw), p->file_uid, p->file_gid);
}

int local_owners(struct local *l, uint32_t pid, struct scan_proc *ret)
{
	return local_owners_by_status(l, pid, (struct text){ 0 }, ret);
}

int local_owners_by_status(struct local *l, uint32_t pid, struct text status, struct scan_proc *ret)
{
	struct stat st;
	char path[32];

	snprintf(path, sizeof(path), "%u", pid);
	if (fstatat(l->proc_fd, path, &st, 0) < 0)
		return -ESRCH;
	ret->uid = st.st_uid;
	ret->gid = st.st_gid;
	/* The kernel gives these to root when the process is not dumpable. */
	snprintf(path, sizeof(path), "%u/stat", pid);
	if (fstatat(l->proc_fd, path, &st, 0) < 0)
		return -ESRCH;
	ret->file_uid = st.st_uid;
	ret->file_gid = st.st_gid;
	if (ret->file_uid && !is_open_to_its_user(l, pid, status, ret))
		ret->file_uid = ret->file_gid = 0;
	return 0;
}

int local_owners_for(struct local *l, uint32_t pid, uint32_t uid, uint32_t gid, struct scan_proc *ret)
{
	enum proc_hide hide = local_hides(l);
	int r = local_owners(l, pid, ret);

	if (!r && proc_is_hidden(hide, PROC_HIDE_FILES, uid, gid, ret->file_uid, ret->file_gid))
		return hide == PROC_HIDE_ALL ? -ESRCH : -EACCES;
	return r;
}

int local_check_reader(struct local *l, uint32_t pid, const struct local_request *rq, unsigned flags)
{
	struct scan_proc who;
	int r = local_owners_for(l, pid, rq->uid, rq->gid, &who);

	if (r < 0)
		return r;
	return proc_may_read(flags, rq->uid, rq->gid, who.file_uid, who.file_gid) ? 0 : -EACCES;
}

int local_find_for(struct local *l, const struct local_request *rq, unsigned flags, uint32_t *ret_pid)
{
	uint32_t pid;
	int r = local_find_now(l, rq->cpid, &pid);

	if (r < 0)
		return r;
	r = pid ? local_check_reader(l, pid, rq, flags) : -ESRCH;
	if (!r)
		*ret_pid = pid;
	return r;
}
