/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disk/disk_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/disk/uncached.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_file.h"

/* A whole page, because a filesystem may keep less in the inode. */
enum { PROBE_BYTES = 4096 };

static int write_and_read(const char *path)
{
	_cleanup_close_ int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	char page[PROBE_BYTES];
	int r;

	if (fd < 0)
		return -errno;
	memset(page, 'p', sizeof(page));
	r = file_write_all(fd, page, sizeof(page), 0);
	if (r < 0)
		return r;
	if (fdatasync(fd) < 0)
		return -errno;
	posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	return pread(fd, page, sizeof(page), 0) < 0 ? -errno : 0;
}

int disk_probe_error(const char *dir)
{
	const char *path = PATH_JOIN(dir, DISK_PROBE_FILE);
	const int r = write_and_read(path);

	unlink(path);
	return r == -EIO || r == -EROFS ? r : 0;
}

bool disk_probe_is_dead(const char *dir)
{
	_Alignas(UNCACHED_ALIGN) char page[UNCACHED_ALIGN];

	return uncached_read(AT_FDCWD, PATH_JOIN(dir, "meta/CURRENT"), page, sizeof(page), 0) ==
		       -EIO &&
	       disk_probe_error(dir);
}

int disk_probe(const char *dir)
{
	const int r = disk_probe_error(dir);

	if (!r)
		return 0;
	log_error("store",
		  "%s: the disk fails (%s), so this replica is left as it is. Check the disk", dir,
		  strerror(-r));
	return -EAGAIN;
}
