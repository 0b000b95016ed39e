/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disk/hang_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/disk/uncached.h"
#include "common/text_file.h"

enum { PAUSE_S = 3 };

/* The file has no name, so that a backup of the directory does not see it change. */
static int open_unnamed(const char *dir)
{
	const char *path = PATH_JOIN(dir, "probe");
	int fd = open(dir, O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600);

	if (fd < 0 && errno == EOPNOTSUPP) {
		fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		unlink(path);
	}
	/* Where the filesystem refuses direct I/O, the sync still reaches the disk. */
	if (fd >= 0)
		fcntl(fd, F_SETFL, O_DIRECT);
	return fd;
}

/*
 * Overwriting a block needs no commit of the journal, so on a busy disk it does not wait for the
 * dirty pages of other files. An error is an answer too: the stores and the Raft log handle those.
 */
static void *run(void *arg)
{
	_Alignas(UNCACHED_ALIGN) char block[UNCACHED_ALIGN];
	struct hang_watch *w = arg;

	memset(block, 'p', sizeof(block));
	for (int fd = -1;; sleep(PAUSE_S)) {
		w->began_ms = monotonic_ms();
		if (fd < 0)
			fd = open_unnamed(w->dir);
		if (fd >= 0 && pwrite(fd, block, sizeof(block), 0) > 0)
			fdatasync(fd);
		w->began_ms = 0;
	}
	return NULL;
}

int hang_watch_start(struct hang_watch *w, const char *dir)
{
	pthread_t thread;

	w->dir = strdup(dir);
	if (!w->dir)
		return -ENOMEM;
	return -(pthread_create(&thread, NULL, run, w) ?: pthread_detach(thread));
}

uint64_t hang_watch_waited_ms(const struct hang_watch *w)
{
	const uint64_t began_ms = w->began_ms;

	return began_ms ? monotonic_ms() - began_ms : 0;
}
