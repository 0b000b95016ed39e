/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Creates a segment's file. It gets its name only when it is complete. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/xattr.h>

#include "cluster/config/junction.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "shm/format.h"
#include "shm/lib/cfs-shm.h"

/* The space is reserved now, because a store cannot return ENOSPC or EDQUOT. */
static int fill_file(int fd, size_t size)
{
	struct shm_header header = { .magic = SHM_MAGIC, .format = SHM_FORMAT, .size = size };

	if (fgetxattr(fd, JUNCTION_XATTR, NULL, 0) < 0)
		return errno == EOPNOTSUPP || errno == ENODATA ? -EXDEV : -errno;
	if (fallocate(fd, 0, 0, (off_t)shm_file_size(size)) < 0)
		return -errno;
	return file_write_all(fd, &header, sizeof(header), 0);
}

/* O_TMPFILE would need cluster level 8. */
static int create_in(int dir, const char *path, size_t size, mode_t mode)
{
	_cleanup_close_ int fd = -1;
	uint64_t random;
	char name[32];
	int r;

	if (getrandom(&random, sizeof(random), 0) < 0)
		return -errno;
	snprintf(name, sizeof(name), ".cfs-shm-%016" PRIx64, random);
	fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	if (fd < 0)
		return -errno;
	r = fill_file(fd, size);
	if (!r &&
	    (fsync(fd) || renameat2(dir, name, AT_FDCWD, path, RENAME_NOREPLACE) || fsync(fd)))
		r = -errno;
	if (r)
		unlinkat(dir, name, 0);
	return r;
}

int cfs_shm_create(const char *path, size_t size, mode_t mode)
{
	_cleanup_free_ char *copy = strdup(path);
	_cleanup_close_ int dir = -1;

	if (!copy)
		return -ENOMEM;
	if (!size || size > SHM_SIZE_MAX)
		return -ERANGE;
	if (mode & ~0777u)
		return -EINVAL;
	if (!access(path, F_OK))
		return -EEXIST;
	dir = open(dirname(copy), O_PATH | O_DIRECTORY | O_CLOEXEC);
	return dir < 0 ? -errno : create_in(dir, path, size, mode);
}
