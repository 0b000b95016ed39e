/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/dead_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/process/detached_mount.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/mounts.h"
#include "common/text_file.h"

/* A record has the name of its connection in fusectl: the kernel's form of the device number. */
#define RECORDS_DIR "/run/cfs/mounts"
enum { KERNEL_MINOR_BITS = 20 };

/* The file's contents. Other versions read them, so only append fields. */
struct owners {
	uint64_t pid_namespace;
	int32_t holder, daemon;
};

/* 0: unknown. */
static uint64_t own_pid_namespace(void)
{
	struct stat st;

	return stat("/proc/self/ns/pid", &st) < 0 ? 0 : st.st_ino;
}

/* ---- the holder ---- */

void mount_record_init(struct mount_record *rec, const char *dir)
{
	_cleanup_mounts_ struct mounts mounts = { 0 };
	const struct mounts_entry *m = mounts_read(&mounts, 0) < 0 ? NULL : mounts_at(&mounts, dir);

	*rec = (struct mount_record){ .fd = -1, .holder = getpid() };
	if (!m || !mounts_is_files(m->type, m->source))
		return;
	snprintf(rec->path, sizeof(rec->path), RECORDS_DIR "/%u",
		 major(m->dev) << KERNEL_MINOR_BITS | minor(m->dev));
	mkdir(RECORDS_DIR, 0700);
	/* The daemon of an earlier mount with this number may still have its record open. */
	unlink(rec->path);
	rec->fd = open(rec->path, O_WRONLY | O_CREAT | O_EXCL, 0600);
	if (rec->fd >= 0)
		flock(rec->fd, LOCK_EX);
}

void mount_record_release(struct mount_record *rec)
{
	_cleanup_close_ int fd = TAKE_FD(rec->fd);
	struct stat st;

	if (fd >= 0 && !fstat(fd, &st) && st.st_nlink)
		unlink(rec->path);
}

void mount_record_note_daemon(const struct mount_record *rec)
{
	const struct owners owners = { own_pid_namespace(), rec->holder, getpid() };

	if (rec->fd >= 0)
		file_write_all(rec->fd, &owners, sizeof(owners), 0);
}

/* ---- other programs ---- */

/* A process shows as a zombie as soon as its first thread has ended. False in doubt. */
static bool is_dead(pid_t pid)
{
	struct proc_stat st;

	if (kill(pid, 0) < 0)
		return errno == ESRCH;
	return !proc_stat_read(pid, &st) && st.state == 'Z';
}

static bool hangs(int dir, const char *name)
{
	_cleanup_close_ int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
	struct owners o;

	if (fd < 0 || read(fd, &o, sizeof(o)) != sizeof(o) || !o.pid_namespace ||
	    o.pid_namespace != own_pid_namespace() || !is_dead(o.holder) || !is_dead(o.daemon))
		return false;
	/* Without the lock the connection has ended, and another mount may have its number. */
	return flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK;
}

/* Not every system mounts fusectl, and a container may be unable to. */
static int open_fusectl(void)
{
	int top = detached_mount("fusectl", "", 0);

	return top < 0 ? open("/sys/fs/fuse/connections", O_PATH | O_CLOEXEC) : top;
}

static bool abort_connection(const char *name)
{
	_cleanup_close_ int root = open_fusectl();
	_cleanup_close_ int fd =
		root < 0 ? -1 : openat(root, PATH_JOIN(name, "abort"), O_WRONLY | O_CLOEXEC);

	return fd >= 0 && write(fd, "1", 1) == 1;
}

unsigned dead_mounts_abort(void)
{
	_cleanup_dir_ DIR *records = opendir(RECORDS_DIR);
	unsigned nr = 0;

	DIR_FOREACH(records, e)
		nr += hangs(dirfd(records), e->d_name) && abort_connection(e->d_name);
	return nr;
}
