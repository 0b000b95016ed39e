/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/held.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/process/proc_maps.h"
#include "common/unix.h"

const char *held_path(const struct held *h, char *ret_path, size_t size)
{
	switch (h->kind) {
	case HELD_FD: snprintf(ret_path, size, "/proc/%d/fd/%d", h->pid, h->fd); break;
	case HELD_MAP:
		snprintf(ret_path, size, "/proc/%d/map_files/%llx-%llx", h->pid, (unsigned long long)h->start, (unsigned long long)h->end);
		break;
	case HELD_EXE: snprintf(ret_path, size, "/proc/%d/exe", h->pid); break;
	case HELD_CWD: snprintf(ret_path, size, "/proc/%d/cwd", h->pid); break;
	case HELD_ROOT: snprintf(ret_path, size, "/proc/%d/root", h->pid); break;
	}
	return ret_path;
}

int held_open(const struct held *h)
{
	return open(HELD_PATH(h), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
}

long held_fs_type(const struct held *h)
{
	struct statfs fs;

	return statfs(HELD_PATH(h), &fs) ? 0 : fs.f_type;
}

int held_dup(const struct held *fd)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(fd->pid);
	int own = pidfd < 0 ? -1 : unix_pidfd_getfd(pidfd, fd->fd);

	return own < 0 ? -errno : own;
}

bool held_is_socket(const struct held *h)
{
	return h->kind == HELD_FD && !strncmp(h->link, "socket:[", 8);
}

bool held_is_master(const struct held *h)
{
	return S_ISCHR(h->mode) && h->rdev == makedev(5, 2);
}

bool held_is_slave(const struct held *h)
{
	return S_ISCHR(h->mode) && major(h->rdev) >= 136 && major(h->rdev) <= 143;
}

bool held_is_hung_up(const struct held *h)
{
	return held_is_slave(h) && !h->nlink;
}

uint64_t held_devpts(pid_t pid)
{
	struct stat st;

	return stat(PROC_PATH("%d/root/dev/pts", pid), &st) ? 0 : st.st_dev;
}

static void take_stat(struct held *h, const struct stat *st)
{
	h->mode = st->st_mode;
	h->uid = st->st_uid;
	h->gid = st->st_gid;
	h->rdev = st->st_rdev;
	h->nlink = st->st_nlink;
	h->dev = st->st_dev;
	h->ino = st->st_ino;
	h->size = (uint64_t)st->st_size;
}

size_t held_name_len(const char *link)
{
	static const char suffix[] = " (deleted)";
	size_t len = strlen(link), tail = strlen(suffix);

	return len > tail && !strcmp(link + len - tail, suffix) ? len - tail : len;
}

/*
 * The kernel calls a file deleted once it has dropped the name by which the file was opened. It
 * also drops names that are there still, or again. CRIU uses such a name too (patch 0039).
 */
static void recover_name(struct held *h)
{
	const size_t len = held_name_len(h->link);
	char path[sizeof(h->link) + 32];
	struct stat st;

	if (!h->link[len] || !h->nlink)
		return;
	snprintf(path, sizeof(path), "/proc/%d/root%.*s", h->pid, (int)len, h->link);
	if (!lstat(path, &st) && st.st_dev == h->dev && st.st_ino == h->ino)
		h->link[len] = 0;
}

/* False when there is none any more. A running process may put another file in its place between two calls, so the name is read twice. */
static bool read_link(struct held *h, int stat_flags)
{
	const char *path = HELD_PATH(h);
	char again[sizeof(h->link)];
	ssize_t n = readlink(path, again, sizeof(again) - 1), len = 0;
	struct stat st;

	for (int tries = 0; tries < 4 && n > 0 && (n != len || memcmp(again, h->link, (size_t)n)); tries++) {
		len = n;
		memcpy(h->link, again, (size_t)len);
		h->link[len] = 0;
		if (!fstatat(AT_FDCWD, path, &st, stat_flags))
			take_stat(h, &st);
		n = readlink(path, again, sizeof(again) - 1);
	}
	if (n > 0 && !(stat_flags & AT_STATX_DONT_SYNC))
		recover_name(h);
	return n > 0;
}

static void read_fdinfo(struct held *h)
{
	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", h->pid, h->fd), '\n', f) {
		h->has_lock |= !strncmp(f.line, "lock:", 5);
		h->has_advisory_lock |= !strncmp(f.line, "lock:", 5) && strstr(f.line, " ADVISORY ");
		sscanf(f.line, "pos: %" SCNu64, &h->pos);
		sscanf(f.line, "flags: %o", (unsigned *)&h->flags);
		sscanf(f.line, "mnt_id: %d", &h->mount);
		sscanf(f.line, "tty-index: %u", &h->pty);
		sscanf(f.line, "Pid: %d", &h->target);
	}
}

static bool read_fd(pid_t pid, int fd, int stat_flags, struct held *ret_held)
{
	*ret_held = (struct held){ .pid = pid, .kind = HELD_FD, .fd = fd };
	if (!read_link(ret_held, stat_flags))
		return false;
	read_fdinfo(ret_held);
	return true;
}

static int walk_fds(pid_t pid, int stat_flags, held_fn fn, void *ctx)
{
	_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fd", pid));

	DIR_FOREACH_NUMBER(d, fd) {
		struct held h;
		int r = read_fd(pid, fd, stat_flags, &h) ? fn(ctx, &h) : 0;

		if (r)
			return r;
	}
	return 0;
}

bool held_fd(pid_t pid, int fd, struct held *ret_held)
{
	return read_fd(pid, fd, 0, ret_held);
}

int held_fds(pid_t pid, held_fn fn, void *ctx)
{
	return walk_fds(pid, 0, fn, ctx);
}

int held_fds_cached(pid_t pid, held_fn fn, void *ctx)
{
	return walk_fds(pid, AT_STATX_DONT_SYNC, fn, ctx);
}

int held_fd_inodes(pid_t pid, held_inode_fn fn, void *ctx)
{
	_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fd", pid));
	struct statx st;
	int r = 0;

	DIR_FOREACH(d, e)
		if (!r && !statx(dirfd(d), e->d_name, AT_STATX_DONT_SYNC, STATX_INO, &st))
			r = fn(ctx, pid, atoi(e->d_name), makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino);
	return r;
}

int held_maps(pid_t pid, held_fn fn, void *ctx)
{
	struct held h = { 0 };
	/* H's, as maps has it. On some filesystems (btrfs, overlay) stat(2) has another device number. */
	uint64_t dev = 0;

	PROC_MAPS_FOREACH(pid, map) {
		bool is_same_file;
		int r;

		if (map.name[0] != '/' && strncmp(map.name, "anon_inode:", 11))
			continue;
		/* The parts of one program or library stand side by side, with one file behind them. */
		is_same_file = map.ino == h.ino && map.dev == dev && !strcmp(map.name, h.link);
		if (!is_same_file) {
			h = (struct held){ .pid = pid, .kind = HELD_MAP, .dev = map.dev, .ino = map.ino };
			snprintf(h.link, sizeof(h.link), "%s", map.name);
			dev = map.dev;
		}
		h.start = map.start;
		h.end = map.end;
		h.shared = map.mode[3] == 's';
		h.flags = map.mode[1] == 'w' ? O_RDWR : O_RDONLY;
		/* It was unmapped meanwhile, or its process has ended. */
		if (!is_same_file && !read_link(&h, 0) && (errno == ENOENT || errno == ESRCH || errno == EACCES)) {
			h.link[0] = 0;
			continue;
		}
		r = fn(ctx, &h);
		if (r)
			return r;
	}
	return 0;
}

int held_paths(pid_t pid, held_fn fn, void *ctx)
{
	static const enum held_kind kinds[] = { HELD_EXE, HELD_CWD, HELD_ROOT };
	int r = 0;

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]) && !r; i++) {
		struct held h = { .pid = pid, .kind = kinds[i], .flags = O_PATH };

		if (read_link(&h, 0))
			r = fn(ctx, &h);
	}
	return r;
}

int held_all(pid_t pid, held_fn fn, void *ctx)
{
	int r = held_paths(pid, fn, ctx);

	r = r ? r : held_maps(pid, fn, ctx);
	return r ? r : held_fds(pid, fn, ctx);
}
