/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/remaps.h"

#include <errno.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "common/cleanup.h"
#include "common/worker.h"

struct remaps {
	int uffd, stop;
	pthread_t thread;
	pthread_mutex_t lock;
	struct ranges moved; /* under the lock */
};

/* A read lets the process go on. The lock keeps a scan from coming between it and the note. */
static void read_report(struct remaps *remaps)
{
	LOCK_SCOPE(&remaps->lock);
	struct uffd_msg msg;

	/* NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): it has O_NONBLOCK */
	if (read(remaps->uffd, &msg, sizeof(msg)) == sizeof(msg) && msg.event == UFFD_EVENT_REMAP)
		ranges_add(&remaps->moved, msg.arg.remap.to, msg.arg.remap.to + msg.arg.remap.len);
}

static void *run(void *arg)
{
	struct remaps *remaps = arg;
	struct pollfd fds[] = { { .fd = remaps->stop, .events = POLLIN },
				{ .fd = remaps->uffd, .events = POLLIN } };

	while (poll(fds, 2, -1) < 0 || !fds[0].revents)
		read_report(remaps);
	return NULL;
}

int remaps_new(int uffd, struct remaps **ret_remaps)
{
	_cleanup_free_ struct remaps *remaps = malloc(sizeof(*remaps));
	int r;

	if (!remaps)
		return -ENOMEM;
	*remaps = (struct remaps){ .uffd = uffd,
				   .stop = eventfd(0, EFD_CLOEXEC),
				   .lock = PTHREAD_MUTEX_INITIALIZER };
	r = remaps->stop < 0 ? -errno : worker_start_plain(run, remaps, &remaps->thread);
	if (r)
		cleanup_close_p(&remaps->stop);
	else
		*ret_remaps = TAKE_PTR(remaps);
	return r;
}

void remaps_free(struct remaps *remaps)
{
	if (!remaps)
		return;
	eventfd_write(remaps->stop, 1);
	pthread_join(remaps->thread, NULL);
	close(remaps->stop);
	ranges_release(&remaps->moved);
	free(remaps);
}

void remaps_take(struct remaps *remaps, struct ranges *moved)
{
	LOCK_SCOPE(&remaps->lock);

	ranges_unite(moved, &remaps->moved);
	ranges_release(&remaps->moved);
}
