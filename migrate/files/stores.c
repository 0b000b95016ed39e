/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/stores.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include "common/cleanup.h"
#include "common/file.h"

void stores_find(const uint8_t *data, const uint8_t *clean, size_t len, uint8_t *ret_mask)
{
	memset(ret_mask, 0, STORES_MASK_SIZE(len));
	for (size_t i = 0; i < len; i++)
		ret_mask[i / 8] |= (uint8_t)((data[i] != clean[i]) << i % 8);
}

/* Moves *AT to the next run of stored bytes before END, and returns its length. 0: none. */
static size_t next_run(const struct stores *s, size_t *at, size_t end)
{
	size_t len = 0;

	while (*at < end && !stores_have(s, *at))
		++*at;
	while (*at + len < end && stores_have(s, *at + len))
		len++;
	return len;
}

/*
 * An array of small numbers has hundreds of runs in each page, too many for a pwrite(2) each. The
 * kernel copies them, because a plain store gives SIGBUS if the file is cut or the disk is full.
 */
static bool write_mapped(int fd, const struct stores *s, size_t end)
{
	_cleanup_free_ uint8_t *packed = malloc(end);
	uint8_t *map = mmap(NULL, end, PROT_WRITE, MAP_SHARED, fd, (off_t)s->off);
	bool is_written = packed && map != MAP_FAILED;

	for (size_t at = 0; is_written && at < end;) {
		struct iovec runs[IOV_MAX], all = { packed, 0 };
		size_t nr = 0;

		for (size_t len; nr < IOV_MAX && (len = next_run(s, &at, end)); at += len) {
			runs[nr++] = (struct iovec){ map + at, len };
			memcpy(packed + all.iov_len, s->data + at, len);
			all.iov_len += len;
		}
		is_written = process_vm_readv(getpid(), runs, nr, &all, 1, 0) ==
			     (ssize_t)all.iov_len;
	}
	if (map != MAP_FAILED)
		munmap(map, end);
	return is_written;
}

/* The part of S that lies within the file. */
static size_t length_within(int fd, const struct stores *s)
{
	struct stat st;

	if (fstat(fd, &st))
		return s->len;
	return (uint64_t)st.st_size > s->off ? MIN(s->len, (uint64_t)st.st_size - s->off) : 0;
}

int stores_write(int fd, const struct stores *s)
{
	size_t end = length_within(fd, s);
	int r = 0;

	if (!end || write_mapped(fd, s, end))
		return 0;
	end = length_within(fd, s);
	for (size_t at = 0, len; !r && (len = next_run(s, &at, end)); at += len)
		r = file_write_all(fd, s->data + at, len, s->off + at);
	return r;
}
