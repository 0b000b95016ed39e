/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/held.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/unix.h"

void held_path(const struct held *h, char *ret_path, size_t size)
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
}

int held_dup(const struct held *fd)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(fd->pid);
	int own = pidfd < 0 ? -1 : unix_pidfd_getfd(pidfd, fd->fd);

	return own < 0 ? -errno : own;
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
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/root/dev/pts", pid);
	return stat(path, &st) ? 0 : st.st_dev;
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

/* The link NAME in DIR. False when there is none any more. */
static bool read_link(struct held *h, int dir, const char *name)
{
	ssize_t n = readlinkat(dir, name, h->link, sizeof(h->link) - 1);
	struct stat st;

	if (n <= 0)
		return false;
	h->link[n] = 0;
	if (fstatat(dir, name, &st, 0) == 0)
		take_stat(h, &st);
	return true;
}

static void read_fdinfo(struct held *h)
{
	char path[64], line[128];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/fdinfo/%d", h->pid, h->fd);
	f = fopen(path, "re");
	while (f && fgets(line, sizeof(line), f)) {
		h->has_lock |= !strncmp(line, "lock:", 5);
		h->has_advisory_lock |= !strncmp(line, "lock:", 5) && strstr(line, " ADVISORY ");
		sscanf(line, "pos: %" SCNu64, &h->pos);
		sscanf(line, "flags: %o", (unsigned *)&h->flags);
		sscanf(line, "mnt_id: %d", &h->mount);
		sscanf(line, "tty-index: %u", &h->pty);
		sscanf(line, "Pid: %d", &h->target);
	}
	if (f)
		fclose(f);
}

bool held_fd(pid_t pid, int fd, struct held *ret_held)
{
	char path[64];

	*ret_held = (struct held){ .pid = pid, .kind = HELD_FD, .fd = fd };
	held_path(ret_held, path, sizeof(path));
	if (!read_link(ret_held, AT_FDCWD, path))
		return false;
	read_fdinfo(ret_held);
	return true;
}

int held_fds(pid_t pid, held_fn fn, void *ctx)
{
	char path[64];
	struct dirent *e;
	int r = 0;
	DIR *d;

	snprintf(path, sizeof(path), "/proc/%d/fd", pid);
	d = opendir(path);
	while (d && !r && (e = readdir(d))) {
		struct held h;

		if (e->d_name[0] != '.' && held_fd(pid, atoi(e->d_name), &h))
			r = fn(ctx, &h);
	}
	if (d)
		closedir(d);
	return r;
}

/* A line of maps: "start-end perms offset maj:min inode   path". False: there is nothing behind it. */
static bool parse_map(struct held *h, const char *line)
{
	unsigned long long start, end, ino;
	unsigned maj, min;
	char perms[8];
	int at = 0;

	if (sscanf(line, "%llx-%llx %7s %*s %x:%x %llu %n", &start, &end, perms, &maj, &min, &ino, &at) != 6 || !at ||
	    (line[at] != '/' && strncmp(line + at, "anon_inode:", 11)))
		return false;
	h->start = start;
	h->end = end;
	h->shared = perms[3] == 's';
	h->flags = perms[1] == 'w' ? O_RDWR : O_RDONLY;
	h->dev = makedev(maj, min);
	h->ino = ino;
	snprintf(h->link, sizeof(h->link), "%s", line + at);
	return true;
}

/* The parts of one program or library stand side by side, with one file behind them. DEV: BEFORE's, as maps has it. */
static bool is_same_file(const struct held *h, const struct held *before, uint64_t dev)
{
	return before->ino == h->ino && dev == h->dev && !strcmp(before->link, h->link);
}

int held_maps(pid_t pid, held_fn fn, void *ctx)
{
	struct held h = { 0 };
	char path[128], line[8192];
	uint64_t dev = 0;
	int r = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/maps", pid);
	f = fopen(path, "re");
	while (f && !r && fgets(line, sizeof(line), f)) {
		struct held next = { .pid = pid, .kind = HELD_MAP };

		line[strcspn(line, "\n")] = 0;
		if (!parse_map(&next, line))
			continue;
		if (is_same_file(&next, &h, dev)) {
			h.start = next.start;
			h.end = next.end;
			h.shared = next.shared;
			h.flags = next.flags;
		} else {
			/* On some filesystems (btrfs, overlay) maps has another device number than stat(2). */
			dev = next.dev;
			held_path(&next, path, sizeof(path));
			read_link(&next, AT_FDCWD, path);
			h = next;
		}
		r = fn(ctx, &h);
	}
	if (f)
		fclose(f);
	return r;
}

int held_paths(pid_t pid, held_fn fn, void *ctx)
{
	static const enum held_kind kinds[] = { HELD_EXE, HELD_CWD, HELD_ROOT };
	char path[128];
	int r = 0;

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]) && !r; i++) {
		struct held h = { .pid = pid, .kind = kinds[i], .flags = O_PATH };

		held_path(&h, path, sizeof(path));
		if (read_link(&h, AT_FDCWD, path))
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
