/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_gate.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <sys/fanotify.h>

#include "common/cleanup.h"
#include "common/worker.h"

/* Each open(2) that waits costs the daemon a descriptor. Further ones fail. */
#define WAITING_MAX 1024

struct lock_gate {
	const struct locked_files *files;
	pthread_t thread;
	int stop; /* an eventfd */
	sem_t is_closed; /* the next two are set */
	int status;
	struct lock_rival rival;
	int waiting[WAITING_MAX];
	size_t nr_waiting;
};

static int new_group(void)
{
	return fanotify_init(FAN_CLASS_CONTENT | FAN_CLOEXEC | FAN_NONBLOCK,
			     O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

/* A kernel without permission events refuses the mask before it looks at the descriptor. */
bool lock_gate_is_supported(void)
{
	_cleanup_close_ int group = new_group();

	return group >= 0 && fanotify_mark(group, FAN_MARK_ADD, FAN_OPEN_PERM, -1, NULL) &&
	       errno == EBADF;
}

static void answer_opens(struct lock_gate *g, int group)
{
	struct fanotify_event_metadata e;

	while (read(group, &e, sizeof(e)) == sizeof(e) && e.fd >= 0) {
		const bool may_pass = lock_rivals_spare(g->files, e.pid);
		const struct fanotify_response answer = { e.fd, may_pass ? FAN_ALLOW : FAN_DENY };

		if ((!may_pass && g->nr_waiting < WAITING_MAX) ||
		    (write(group, &answer, sizeof(answer)) < 0 && g->nr_waiting < WAITING_MAX))
			g->waiting[g->nr_waiting++] = e.fd;
		else
			close(e.fd);
	}
}

static int mark_all(const struct locked_files *files, int group)
{
	for (size_t i = 0; i < files->nr; i++)
		if (fanotify_mark(group, FAN_MARK_ADD, FAN_OPEN_PERM, files->v[i].fd, NULL))
			return -errno;
	return 0;
}

/* Closing the group lets all opens go on. */
static void *keep_closed(void *arg)
{
	struct lock_gate *g = arg;
	_cleanup_close_ int group = new_group();
	struct pollfd p[] = { { .fd = g->stop, .events = POLLIN },
			      { .fd = group, .events = POLLIN } };
	int r = group < 0 ? -errno : mark_all(g->files, group);

	r = r ? r : lock_rivals_pause(g->files, &g->rival);
	g->status = r;
	sem_post(&g->is_closed);
	while (!r && !p[0].revents)
		if (poll(p, 2, -1) > 0)
			answer_opens(g, group);
	while (g->nr_waiting)
		close(g->waiting[--g->nr_waiting]);
	return NULL;
}

static void gate_free(struct lock_gate *g)
{
	cleanup_close_p(&g->stop);
	sem_destroy(&g->is_closed);
	free(g);
}

int lock_gate_close(const struct locked_files *files, struct lock_gate **ret_gate,
		    struct lock_rival *ret_rival)
{
	struct lock_gate *g = calloc(1, sizeof(*g));
	int r;

	if (!g)
		return -ENOMEM;
	g->files = files;
	sem_init(&g->is_closed, 0, 0);
	g->stop = eventfd(0, EFD_CLOEXEC);
	r = g->stop < 0 ? -errno : worker_start_plain(keep_closed, g, &g->thread);
	if (r) {
		gate_free(g);
		return r;
	}
	while (sem_wait(&g->is_closed))
		;
	r = g->status;
	if (r == -EBUSY)
		*ret_rival = g->rival;
	if (r)
		lock_gate_open(g);
	else
		*ret_gate = g;
	return r;
}

void lock_gate_open(struct lock_gate *gate)
{
	if (!gate)
		return;
	eventfd_write(gate->stop, 1);
	pthread_join(gate->thread, NULL);
	gate_free(gate);
}
