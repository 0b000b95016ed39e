/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/procdir.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/array.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "wire/text.h"

#define CHUNK 4096u

static int read_whole(int proc_fd, const char *path, int flags, bool fills_buffer, size_t max, struct wire_writer *out)
{
	_cleanup_close_ int fd = openat(proc_fd, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | flags);
	size_t start = out->len;
	ssize_t n;

	if (fd < 0)
		return -errno;
	do {
		uint8_t *to = wire_reserve(out, CHUNK);

		if (!to)
			return out->err;
		n = read(fd, to, CHUNK);
		out->len -= CHUNK - (n > 0 ? (size_t)n : 0);
		if (n < 0 && errno != EINTR) {
			out->len = start;
			return -errno;
		}
		if (out->len - start > max) {
			out->len = start;
			return -EFBIG;
		}
	} while (n < 0 || (fills_buffer ? n == CHUNK : n > 0));
	return 0;
}

int procdir_read(int proc_fd, const char *path, size_t max, struct wire_writer *out)
{
	return read_whole(proc_fd, path, O_NOFOLLOW, false, max, out);
}

int procdir_read_bulk(int proc_fd, const char *path, size_t max, struct wire_writer *out)
{
	return read_whole(proc_fd, path, O_NOFOLLOW, true, max, out);
}

int procdir_read_for(int proc_fd, const char *path, uint32_t uid, size_t max, struct wire_writer *out)
{
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct before[2], without[2];
	int r;

	if (!uid)
		return read_whole(proc_fd, path, 0, false, max, out);
	/* Both calls concern this thread only. */
	if (syscall(SYS_capget, &head, before) < 0)
		return -errno;
	memcpy(without, before, sizeof(without));
	without[0].effective = without[1].effective = 0;
	if (syscall(SYS_capset, &head, without) < 0)
		return -errno;
	r = read_whole(proc_fd, path, 0, false, max, out);
	return syscall(SYS_capset, &head, before) < 0 ? -errno : r;
}

int procdir_readlink(int proc_fd, const char *path, struct wire_writer *out)
{
	char target[WIRE_STR_MAX + 1];
	ssize_t n = readlinkat(proc_fd, path, target, sizeof(target));

	if (n < 0)
		return -errno;
	if ((size_t)n == sizeof(target))
		return -ENAMETOOLONG;
	return text_put(out, target, (size_t)n);
}

int procdir_listing(int proc_fd, const char *path, uint32_t **ret_numbers, size_t *ret_nr)
{
	_cleanup_dir_ DIR *dir = dir_from_fd(openat(proc_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	_cleanup_free_ uint32_t *numbers = NULL;
	const struct dirent *d;
	size_t nr = 0;
	int r;

	if (!dir)
		return -errno;
	while ((r = file_next_entry(dir, &d)) > 0) {
		uint64_t v;

		if (!text_u64(text_of(d->d_name, strlen(d->d_name)), &v) || v > UINT32_MAX)
			continue;
		if (ARRAY_ADD(numbers, nr, (uint32_t)v))
			return -ENOMEM;
	}
	if (r < 0)
		return r;
	*ret_numbers = TAKE_PTR(numbers);
	*ret_nr = nr;
	return 0;
}

int procdir_numbers(int proc_fd, const char *path, uint32_t **ret_numbers, size_t *ret_nr)
{
	int r = procdir_listing(proc_fd, path, ret_numbers, ret_nr);

	if (!r)
		BY_ID_SORT(*ret_numbers, *ret_nr);
	return r;
}

int procdir_inode(int proc_fd, const char *path, uint64_t *ret_ino)
{
	struct stat st;

	if (fstatat(proc_fd, path, &st, 0) < 0)
		return -errno;
	*ret_ino = st.st_ino;
	return 0;
}
