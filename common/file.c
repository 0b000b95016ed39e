/* SPDX-License-Identifier: GPL-2.0-or-later */
/* No state, any thread. */
#include "common/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"

static int join_path(const char *dir, const char *name, const char *suffix, char **ret_path)
{
	char *path;

	if (asprintf(&path, "%s/%s%s", dir, name, suffix) < 0)
		return -ENOMEM;
	*ret_path = path;
	return 0;
}

static int read_all(int fd, char *buf, size_t len, size_t *ret_len)
{
	size_t at = 0;

	while (at < len) {
		ssize_t n = read(fd, buf + at, len - at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		if (!n)
			break;
		at += (size_t)n;
	}
	*ret_len = at;
	return 0;
}

int file_load(const char *dir, const char *name, size_t max, char **ret_text, size_t *ret_len)
{
	_cleanup_free_ char *path = NULL, *buf = NULL;
	_cleanup_close_ int fd = -1;
	enum { UNSIZED_MAX = 64 << 10 };
	struct stat st;
	size_t size, len = 0;
	int r = join_path(dir, name, "", &path);

	if (r < 0)
		return r;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	if (st.st_size < 0 || (size_t)st.st_size > max)
		return -EFBIG;
	/* The files of /proc have contents, but no size. */
	size = st.st_size ? (size_t)st.st_size : (max < UNSIZED_MAX ? max : UNSIZED_MAX) + 1;
	buf = malloc(size + 1);
	if (!buf)
		return -ENOMEM;
	r = read_all(fd, buf, size, &len);
	if (r < 0)
		return r;
	if (!st.st_size && len == size)
		return -EFBIG;
	buf[len] = 0;
	*ret_text = TAKE_PTR(buf);
	*ret_len = len;
	return 0;
}

DIR *file_open_dir(const char *path)
{
	return dir_from_fd(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

int file_next_entry(DIR *dir, const struct dirent **ret_entry)
{
	const struct dirent *e;

	errno = 0;
	e = readdir(dir);
	if (!e)
		return -errno;
	*ret_entry = e;
	return 1;
}

int file_write_all(int fd, const void *buf, size_t len, uint64_t off)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = pwrite(fd, (const uint8_t *)buf + done, len - done, (off_t)(off + done));

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? -errno : -EIO;
		done += (size_t)n;
	}
	return 0;
}

static int write_new(const char *path, const void *buf, size_t len, unsigned mode)
{
	_cleanup_close_ int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, (mode_t)mode);
	int r;

	if (fd < 0)
		return -errno;
	/* Whatever the umask is, and whatever was left there. */
	r = fchmod(fd, (mode_t)mode) < 0 ? -errno : file_write_all(fd, buf, len, 0);
	if (!r && fsync(fd) < 0)
		r = -errno;
	return r;
}

unsigned file_make_parents(const char *path, unsigned mode)
{
	char dir[PATH_MAX];
	unsigned made = 0;

	snprintf(dir, sizeof(dir), "%s", path);
	for (char *slash = dir; *slash && (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = 0;
		made += access(dir, F_OK) && !mkdir(dir, mode);
	}
	return made;
}

int file_sync_dir(const char *dir)
{
	_cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

int file_replace(const char *dir, const char *name, const void *buf, size_t len, unsigned mode)
{
	_cleanup_free_ char *path = NULL, *tmp = NULL;
	int r = join_path(dir, name, "", &path);

	if (!r)
		r = join_path(dir, name, ".new", &tmp);
	if (r < 0)
		return r;
	r = write_new(tmp, buf, len, mode);
	if (!r && rename(tmp, path) < 0)
		r = -errno;
	if (r < 0)
		unlink(tmp);
	else
		r = file_sync_dir(dir);
	return r;
}
