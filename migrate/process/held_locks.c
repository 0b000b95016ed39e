/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/held_locks.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>

#include "common/text_file.h"
#include "migrate/process/tree.h"

/* LINE is "lock:\t1: FLOCK  ADVISORY  WRITE 4711 00:2f:12 0 EOF". */
static bool parse_lock(const char *line, struct held_lock *ret_lock)
{
	char kind[16], type[16];
	uint64_t start, last;
	int n = sscanf(line, "lock: %*d: %15s ADVISORY %15s %*d %*s %" SCNu64 " %" SCNu64, kind,
		       type, &start, &last);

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
		int r = parse_lock(f.line, &lock) ? fn(ctx, fd, &lock) : 0;

		if (r)
			return r;
	}
	return 0;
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
