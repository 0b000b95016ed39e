/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_searches.h"

#include <fcntl.h>
#include <sys/fanotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/proc.h"

static void on_event(uv_poll_t *poll, int status, int events)
{
	const struct pids_searches *s = poll->data;
	struct fanotify_event_metadata event;
	struct stat st;

	(void)status;
	(void)events;
	if (read(s->fanotify, &event, sizeof(event)) != sizeof(event) || event.fd < 0)
		return;
	if (!fstat(event.fd, &st))
		s->listed(s->ctx, st.st_dev, event.pid);
	close(event.fd);
}

dev_t pids_searches_watch(struct pids_searches *s, pid_t job)
{
	const char *proc = PROC_PATH("%d/root/proc", job);
	struct stat st;

	if (!s->poll.data) {
		s->fanotify = fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY | O_CLOEXEC);
		if (s->fanotify < 0)
			return 0;
		uv_poll_init(s->loop, &s->poll, s->fanotify);
		s->poll.data = s;
		uv_poll_start(&s->poll, UV_READABLE, on_event);
	}
	if (stat(proc, &st) ||
	    fanotify_mark(s->fanotify, FAN_MARK_ADD, FAN_ACCESS | FAN_ONDIR, AT_FDCWD, proc))
		return 0;
	return st.st_dev;
}
