/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The socket at which the cfs command asks for jobs (order.h). Who has said something gets a cfs-deputy of his own, which reads it; here nobody is
 * believed, and nobody costs more than a descriptor before that. The deputy is waited for until it has become its user's: then it is his to count.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "common/log.h"
#include "common/unix.h"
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
	uv_close((uv_handle_t *)&a->poll, closed);
}

static void deputy_goes_on(void *a, int status, int sig)
{
	(void)status;
	(void)sig;
	finish(a);
}

static void start_deputy(struct asking *a)
{
	const struct spawn_options o = { SPAWN_ARGS("cfs-deputy", a->svc->conf.state_dir), SPAWN_FDS(-1, -1, STDERR_FILENO, a->fd),
					 .exited = deputy_goes_on, .ctx = a };
	int r = service_spawn(a->svc, o);

	if (r < 0) {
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
	uv_poll_stop(p);
	start_deputy(a);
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
	a->poll.data = a;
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
	int fd = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0666, SOMAXCONN, "%s/" ORDER_SOCKET, svc->conf.run_dir);

	if (fd < 0)
		return fd;
	svc->door.data = svc;
	svc->door_fd = fd;
	uv_poll_init(svc->loop, &svc->door, fd);
	return uv_poll_start(&svc->door, UV_READABLE, on_knock);
}
