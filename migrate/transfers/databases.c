/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/transfers/databases.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/local/lock_ioctl.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/dump/filelocks.h"
#include "migrate/files/homefs/homefs.h"

#define FILE_NAME "databases.img" /* le64 inode number and le64 device number for each */
#define ENTRY_LEN 16
#define SMALLEST_PAGE 512

bool databases_is_one(const struct held *fd)
{
	_cleanup_close_ int own = -1;

	if (!S_ISREG(fd->mode) || (fd->flags & O_ACCMODE) == O_WRONLY || fd->flags & O_PATH)
		return false;
	if (sqlite_is_index(fd->link))
		return true;
	/* This saves a read of most other files. */
	if (!fd->size || fd->size % SMALLEST_PAGE)
		return false;
	own = held_dup(fd);
	return own >= 0 && private_has(own, 0, "SQLite format 3", 16);
}

static int is_sqlite_library(void *ctx, const struct held *h)
{
	(void)ctx;
	return strstr(basename(h->link), "sqlite") != NULL;
}

/* Few other programs open a file with SQLite's flags. */
bool databases_is_empty_one(const struct held *fd, bool needs_library)
{
	const int flags = fd->flags & (O_ACCMODE | O_APPEND | O_NOFOLLOW | O_CLOEXEC);

	return S_ISREG(fd->mode) && !fd->size && fd->nlink &&
	       flags == (O_RDWR | O_NOFOLLOW | O_CLOEXEC) && !sqlite_is_side_file(fd->link) &&
	       (!needs_library || held_maps(fd->pid, is_sqlite_library, NULL) > 0);
}

int databases_load(struct databases *d, int dir)
{
	_cleanup_close_ int fd = dir < 0 ? -1 : openat(dir, FILE_NAME, O_RDONLY | O_CLOEXEC);
	uint8_t entry[ENTRY_LEN];
	ssize_t len;

	if (fd < 0)
		return dir < 0 || errno == ENOENT ? 0 : -errno;
	while ((len = read(fd, entry, sizeof(entry))) == sizeof(entry))
		if (ARRAY_ADD(d->v, d->nr,
			      (struct database){ get_le64(entry), get_le64(entry + 8) }))
			return -ENOMEM;
	return len ? -EBADMSG : 0;
}

int databases_store(const struct databases *d, int dir)
{
	_cleanup_close_ int fd = openat(dir, FILE_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
					0600);
	uint8_t entry[ENTRY_LEN];

	if (fd < 0)
		return -errno;
	for (size_t i = 0; i < d->nr; i++) {
		put_le64(entry, d->v[i].ino);
		put_le64(entry + 8, d->v[i].noted_dev);
		if (write(fd, entry, sizeof(entry)) != sizeof(entry))
			return -ENOSPC;
	}
	return 0;
}

static const struct database *find(const struct databases *d, uint64_t ino)
{
	for (size_t i = 0; i < d->nr; i++)
		if (d->v[i].ino == ino)
			return &d->v[i];
	return NULL;
}

int databases_add(struct databases *d, const struct databases *before, const struct held *fd)
{
	const struct database *old = find(before, fd->ino), *other = find(d, fd->ino);
	_cleanup_close_ int own = old ? held_dup(fd) : -1;
	const uint64_t dev = own >= 0 && !ioctl(own, LOCK_IOCTL_IS_APART) ? old->noted_dev :
									    fd->dev;

	if (other)
		return other->noted_dev == dev ? 0 : -EEXIST;
	return ARRAY_ADD(d->v, d->nr, (struct database){ fd->ino, dev });
}

static int announce_to(int mount, const struct databases *d, uint64_t move)
{
	struct stat st;

	if (fstat(mount, &st))
		return -errno;
	for (size_t i = 0; i < d->nr; i++) {
		const struct lock_ioctl_apart apart = { move, d->v[i].ino };

		if (d->v[i].noted_dev != st.st_dev && ioctl(mount, LOCK_IOCTL_APART, &apart))
			return -errno;
	}
	return 0;
}

int databases_announce(const struct databases *d, const char *type, uint64_t move)
{
	struct filelocks_mounts mounts = { 0 };
	int r = 0;

	filelocks_open(&mounts, type);
	for (size_t i = 0; i < mounts.nr && !r; i++)
		r = announce_to(mounts.fds[i], d, move);
	filelocks_close(&mounts);
	return r;
}
