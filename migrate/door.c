/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The socket at which the cfs command asks for jobs (order.h). Who has said something gets a cfs-deputy of his own, which reads it; here nobody is
 * believed, and nobody costs more than a descriptor before that. The deputy is waited for until it has become its user's: then it is his to count.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/guest/context.h"
#include "migrate/door.h"
#include "migrate/deputy/order.h"

#define ASKING_MAX 64	/* at once, of one user; */
#define ASKING_ALL 1024 /* of all */
#define ACCEPT_MAX 64	/* in one turn of the loop: others wait on it, too */
#define SILENT_MS 10000

struct asking {
	struct service *svc;
	int fd;
	uid_t uid;
	uint64_t since;
	uv_poll_t poll;	     /* until he says something */
	uv_process_t deputy; /* then */
	bool has_deputy;
	struct asking *next;
};

static void closed(uv_handle_t *h)
{
	struct asking *a = h->data;

	close(a->fd);
	free(a);
}

static void finish(struct asking *a)
{
	LL_DELETE(a->svc->asking, a);
	uv_close(a->has_deputy ? (uv_handle_t *)&a->deputy : (uv_handle_t *)&a->poll, closed);
}

static void deputy_goes_on(uv_process_t *p, int64_t status, int sig)
{
	(void)status;
	(void)sig;
	finish(p->data);
}

static void polled(uv_handle_t *h)
{
	struct asking *a = h->data;
	struct service *svc = a->svc;
	char program[4096], name[] = "cfs-deputy";
	char *args[] = { name, (char *)(uintptr_t)svc->conf.state_dir, NULL };
	uv_stdio_container_t io[] = { { .flags = UV_IGNORE }, { .flags = UV_IGNORE }, { .flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO },
				      { .flags = UV_INHERIT_FD, .data.fd = a->fd } };
	uv_process_options_t o = { .file = program, .args = args, .stdio = io, .stdio_count = 4, .exit_cb = deputy_goes_on };
	int r;

	snprintf(program, sizeof(program), "%s/cfs-deputy", svc->conf.programs);
	r = uv_spawn(svc->loop, &a->deputy, &o);
	if (r) {
		log_warn("migrate", "cannot start cfs-deputy: %s", strerror(-r));
		finish(a);
	}
}

static void has_said(uv_poll_t *p, int status, int events)
{
	struct asking *a = p->data;
	char c;

	(void)events;
	if (status || recv(a->fd, &c, 1, MSG_PEEK | MSG_DONTWAIT) <= 0) {
		finish(a);
		return;
	}
	a->has_deputy = true;
	uv_close((uv_handle_t *)p, polled);
}

static bool are_too_many(struct service *svc, uid_t uid)
{
	size_t nr = 0, all = 0;
	struct asking *a;

	LL_FOREACH(svc->asking, a)
	{
		nr += a->uid == uid;
		all++;
	}
	return nr >= ASKING_MAX || all >= ASKING_ALL;
}

static void take(struct service *svc, int fd)
{
	struct run_answer later = { .error = -EAGAIN };
	struct asking *a = calloc(1, sizeof(*a));
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (!a || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) || are_too_many(svc, peer.uid) ||
	    uv_poll_init(svc->loop, &a->poll, fd)) {
		send(fd, &later, sizeof(later), MSG_NOSIGNAL | MSG_DONTWAIT);
		close(fd);
		free(a);
		return;
	}
	a->svc = svc;
	a->fd = fd;
	a->uid = peer.uid;
	a->since = uv_now(svc->loop);
	a->poll.data = a->deputy.data = a;
	LL_PREPEND(svc->asking, a);
	uv_poll_start(&a->poll, UV_READABLE, has_said);
}

static void on_knock(uv_poll_t *door, int status, int events)
{
	struct service *svc = door->data;

	(void)status;
	(void)events;
	for (int i = 0; i < ACCEPT_MAX; i++) {
		int fd = accept4(svc->door_fd, NULL, NULL, SOCK_CLOEXEC);

		if (fd < 0 && errno != EAGAIN)
			uv_poll_stop(door); /* no descriptors, say: until the next tick */
		if (fd < 0)
			return;
		take(svc, fd);
	}
}

void door_tick(struct service *svc)
{
	struct asking *a, *tmp;

	if (svc->door_fd > 0 && !uv_is_active((uv_handle_t *)&svc->door))
		uv_poll_start(&svc->door, UV_READABLE, on_knock);

	LL_FOREACH_SAFE(svc->asking, a, tmp)
	{
		if (!a->has_deputy && uv_now(svc->loop) - a->since > SILENT_MS)
			finish(a);
	}
}

int door_open(struct service *svc)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return -errno;
	if ((size_t)snprintf(at.sun_path, sizeof(at.sun_path), "%s/" ORDER_SOCKET, svc->conf.run_dir) >= sizeof(at.sun_path)) {
		close(fd);
		return -ENAMETOOLONG;
	}
	unlink(at.sun_path);
	if (bind(fd, (struct sockaddr *)&at, sizeof(at)) || chmod(at.sun_path, 0666) || listen(fd, SOMAXCONN)) {
		int r = -errno;

		close(fd);
		return r;
	}
	svc->door.data = svc;
	svc->door_fd = fd;
	uv_poll_init(svc->loop, &svc->door, fd);
	return uv_poll_start(&svc->door, UV_READABLE, on_knock);
}
