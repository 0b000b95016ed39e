/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/held_locks.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/process/tree.h"

/* LINE is "1: FLOCK  ADVISORY  WRITE 4711 00:2f:12 0 EOF". */
static bool parse_lock(const char *line, struct held_lock *ret_lock)
{
	char kind[16], type[16];
	uint64_t start, last;
	int n = sscanf(line, "%*d: %15s ADVISORY %15s %*d %*s %" SCNu64 " %" SCNu64, kind, type,
		       &start, &last);

	if (n < 3)
		return false;
	*ret_lock = (struct held_lock){
		.is_flock = !strcmp(kind, "FLOCK"),
		.is_exclusive = !strcmp(type, "WRITE"),
		.start = start,
		.len = n == 4 ? last - start + 1 : 0,
	};
	return true;
}

int held_locks(const struct held *fd, held_lock_fn fn, void *ctx)
{
	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", fd->pid, fd->fd), '\n', f) {
		struct held_lock lock;
		int r = !strncmp(f.line, "lock:", 5) && parse_lock(f.line + 5, &lock) ?
				(fn ? fn(ctx, fd, &lock) : 1) :
				0;

		if (r)
			return r;
	}
	return 0;
}

char *held_locks_load(void)
{
	/* proc_load() would stop after the first page of this file. */
	_cleanup_text_file_ struct text_file f = text_file_open("/proc/locks", 0);

	return text_file_next(&f) ? TAKE_PTR(f.line) : strdup("");
}

void held_locks_of_file(const struct held *h, const char *all, held_lock_fn fn, void *ctx)
{
	struct held_lock lock;
	char file[64];

	snprintf(file, sizeof(file), " %02x:%02x:%" PRIu64 " ", major(h->dev), minor(h->dev),
		 h->ino);
	for (const char *at = all; (at = strstr(at, file)); at++)
		if (parse_lock(memrchr(all, '\n', (size_t)(at - all)) ?: all, &lock))
			fn(ctx, h, &lock);
}

static bool is_lock_request(struct thread_call call, int fd)
{
	int cmd = (int)call.args[1];

	if ((int)call.args[0] != fd)
		return false;
	return call.nr == SYS_flock ||
	       (call.nr == SYS_fcntl && (cmd == F_SETLKW || cmd == F_OFD_SETLKW));
}

bool held_waits_for_lock(const struct held *fd)
{
	_cleanup_dir_ DIR *threads = tree_threads(fd->pid);

	DIR_FOREACH_NUMBER(threads, tid)
		if (is_lock_request(tree_thread_call(fd->pid, tid), fd->fd))
			return true;
	return false;
}

static int is_not_shared_flock(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	(void)ctx, (void)fd;
	return !lock->is_flock || lock->is_exclusive;
}

bool held_shares_directory_lock(const struct held *fd)
{
	return S_ISDIR(fd->mode) && fd->has_advisory_lock &&
	       !held_locks(fd, is_not_shared_flock, NULL);
}
