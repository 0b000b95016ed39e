/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/sendfile.h>

#include "common/cleanup.h"
#include "common/fault.h"
#include "migrate/dump/saved.h"

static int remove_partial(void *where)
{
	const struct kept_copy *k = where;

	return unlinkat(k->dir, k->partial, 0) ? -errno : 0;
}

static int create_partial(void *where)
{
	const struct kept_copy *k = where;
	int fd;

	remove_partial(where);
	fd = openat(k->dir, k->partial, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : fd;
}

static int rename_partial(void *where)
{
	const struct kept_copy *k = where;

	return renameat2(k->dir, k->partial, k->dir, k->name, RENAME_NOREPLACE) ? -errno : 0;
}

static int as_user(int (*fn)(void *where), struct kept_copy *k)
{
	return k->user ? rights_use(k->user, fn, k) : fn(k);
}

static int copy_from(int file, off_t offset, int to)
{
	ssize_t len;

	if (!offset)
		return saved_copy(file, to);
	while ((len = sendfile(to, file, &offset, 1 << 20)) > 0)
		;
	return len ? -errno : 0;
}

static int sync_step(int fd)
{
	return fsync(fd) ? -errno : fault_hit(FAULT_restart_file);
}

int replace_keep(int file, off_t offset, struct kept_copy where, int *copy)
{
	const int fd = as_user(create_partial, &where);
	int r;

	if (fd < 0)
		return *copy < 0 ? fd : copy_from(file, offset, *copy) ?: 1;
	cleanup_close_p(copy);
	*copy = fd;
	r = copy_from(file, offset, fd) ?: sync_step(fd) ?: as_user(rename_partial, &where);
	if (r)
		as_user(remove_partial, &where);
	/* In CFS this also syncs the new name. */
	return r ?: sync_step(fd);
}

int replace_contents(int file, int from)
{
	if (ftruncate(file, 0))
		return -errno;
	return fault_hit(FAULT_restart_file) ?: saved_copy(from, file) ?: sync_step(file);
}
