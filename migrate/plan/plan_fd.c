/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One descriptor by itself: what it is, from the link and stat that /proc shows. Pure. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/dir.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/plan/plan.h"

/* anon_inode names CRIU can dump (its files.c), without the brackets some kernels put round them */
static const struct {
	const char *name;
	enum fd_kind kind;
} fine_anon[] = {
	{ "eventfd", FD_EVENTS }, { "eventpoll", FD_EVENTS }, { "timerfd", FD_EVENTS }, { "inotify", FD_EVENTS },
	{ "signalfd", FD_FINE }, /* has the signals of whoever reads it */
	{ "pidfd", FD_PIDFD },
};

#define GHOST_MAX (64u << 20) /* what CRIU takes along of a file that has no name any more, holes too: criu.c */

void plan_anon_name(const char *link, char *ret_name, size_t size)
{
	const char *p = link + strlen("anon_inode:");

	p += *p == '[';
	snprintf(ret_name, size, "%.*s", (int)strcspn(p, "]"), p);
}

static enum fd_kind check_anon(const struct held *fd, struct reasons *reasons)
{
	char name[64];

	plan_anon_name(fd->link, name, sizeof(name));
	for (size_t i = 0; i < sizeof(fine_anon) / sizeof(fine_anon[0]); i++)
		if (!strcmp(name, fine_anon[i].name))
			return fine_anon[i].kind;
	reasons_add(reasons, "%s fd %d of %d", name, fd->fd, fd->pid);
	return FD_REFUSED;
}

/* null, zero, full, random, urandom: the same everywhere and without state. */
static bool is_plain_device(uint64_t rdev)
{
	unsigned minor_nr = minor(rdev);

	return major(rdev) == 1 && (minor_nr == 3 || minor_nr == 5 || (minor_nr >= 7 && minor_nr <= 9));
}

static bool is_tty(uint64_t rdev)
{
	unsigned nr = major(rdev);

	return nr == 4 || nr == 5 || (nr >= 136 && nr <= 143);
}

static enum fd_kind check_device(const struct held *fd, uint64_t tty, struct reasons *reasons)
{
	if (S_ISCHR(fd->mode) && (is_plain_device(fd->rdev) || (tty && fd->rdev == tty)))
		return FD_FINE;
	if (S_ISCHR(fd->mode) && is_tty(fd->rdev))
		reasons_add(reasons, "tty fd %d of %d %s", fd->fd, fd->pid, fd->link);
	else
		reasons_add(reasons, "device fd %d of %d %s", fd->fd, fd->pid, fd->link);
	return FD_REFUSED;
}

bool plan_is_kernel_path(const char *path)
{
	return !strncmp(path, "/proc/", 6) || !strncmp(path, "/sys/", 5) || (!strncmp(path, "/dev/", 5) && strncmp(path, "/dev/shm/", 9));
}

const char *plan_local_reason(const char *path)
{
	return plan_is_kernel_path(path) ? "kernel-file" : "local-file";
}

static enum fd_kind check_regular(const struct held *fd, bool travels, struct reasons *reasons)
{
	bool written = (fd->flags & O_ACCMODE) != O_RDONLY;

	if (!strncmp(fd->link, "/memfd:", 7))
		return FD_MEMORY; /* its content is in the image */
	if (fd->nlink == 0 && (!travels || fd->size > GHOST_MAX)) {
		reasons_add(reasons, "gone-file fd %d of %d %s", fd->fd, fd->pid, fd->link);
		return FD_REFUSED;
	}
	if (written && !travels) {
		reasons_add(reasons, "%s fd %d of %d %s", plan_local_reason(fd->link), fd->fd, fd->pid, fd->link);
		return FD_REFUSED;
	}
	/* Who only appends, or only names it, has no use for the offset. */
	return fd->flags & O_PATH || (written && fd->flags & O_APPEND) ? FD_FINE : FD_FILE;
}

unsigned plan_tty_streams(pid_t root)
{
	uint64_t pipe[3] = { 0 }; /* inode numbers */
	unsigned found = 0;
	struct statx st;

	for (int i = 0; i < 3; i++) {
		/* The loop asks this, and must not wait for a file's server, which it may be itself. */
		if (statx(AT_FDCWD, PROC_PATH("%d/fd/%d", root, i), AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_NLINK, &st))
			continue;
		pipe[i] = S_ISFIFO(st.stx_mode) ? st.stx_ino : 0;
		if (S_ISCHR(st.stx_mode) && st.stx_nlink && st.stx_rdev_major >= 136 && st.stx_rdev_major <= 143)
			found |= 1u << i;
	}
	if (!found)
		return 0;
	/* After 2>&1 one stream carries the pipe, and the other is free. */
	return (found & 1) | (!pipe[1] ? 1u << 1 : !pipe[2] || pipe[2] == pipe[1] ? 1u << 2 : 0);
}

static bool is_pipe_at(pid_t pid, int fd, uint64_t ino)
{
	char link[48], wanted[48];

	snprintf(wanted, sizeof(wanted), "pipe:[%llu]", (unsigned long long)ino);
	return text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link, sizeof(link)) && !strcmp(link, wanted);
}

int plan_pipe_fd(pid_t root, int stream, uint64_t ino)
{
	_cleanup_dir_ DIR *fds = is_pipe_at(root, stream, ino) ? NULL : opendir(PROC_PATH("%d/fd", root));

	DIR_FOREACH_NUMBER(fds, fd)
		if (fd > STDERR_FILENO && is_pipe_at(root, fd, ino))
			return fd;
	return stream;
}

enum fd_kind plan_fd_check(const struct held *fd, bool travels, uint64_t tty, struct reasons *reasons)
{
	if (!strncmp(fd->link, "anon_inode:", 11))
		return check_anon(fd, reasons);
	if (!strncmp(fd->link, "pipe:[", 6))
		return FD_PIPE;
	if (!strncmp(fd->link, "socket:[", 8))
		return FD_SOCKET;
	switch (fd->mode & S_IFMT) {
	case S_IFREG:
		return check_regular(fd, travels, reasons);
	case S_IFDIR:
		return FD_FINE;
	case S_IFCHR:
	case S_IFBLK:
		return check_device(fd, tty, reasons);
	case S_IFIFO:
		if (travels)
			return FD_FIFO;
		reasons_add(reasons, "fifo fd %d of %d %s", fd->fd, fd->pid, fd->link);
		return FD_REFUSED;
	default:
		/* The cluster's filesystem is not told that a FIFO or a device is open, and forgets it with its last name. */
		reasons_add(reasons, "%s fd %d of %d %s", fd->nlink ? "unknown" : "gone-file", fd->fd, fd->pid, fd->link);
		return FD_REFUSED;
	}
}
