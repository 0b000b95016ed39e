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

#include "common/cleanup.h"
#include "common/log.h"
#include "common/process/sock_link.h"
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
	uid_t uid;
	struct sock_link link;
	bool has_deputy;
	struct asking *next;
};

static void finish(struct asking *a)
{
	LL_DELETE(a->svc->asking, a);
	sock_link_close(&a->link, free);
}

static void deputy_goes_on(void *a, int status, int sig)
{
	(void)status;
	(void)sig;
	finish(a);
}

static void start_deputy(struct asking *a)
{
	const struct spawn_options o = { SPAWN_ARGS("cfs-deputy", a->svc->conf.state_dir), SPAWN_FDS(-1, -1, STDERR_FILENO, a->link.fd),
					 .exited = deputy_goes_on, .ctx = a };
	int r = service_spawn(a->svc, o);

	if (r < 0) {
		log_warn("migrate", "cannot start cfs-deputy: %s", strerror(-r));
		finish(a);
	}
}

static void has_said(void *ctx, bool is_broken)
{
	struct asking *a = ctx;
	char c;

	if (is_broken || recv(a->link.fd, &c, 1, MSG_PEEK | MSG_DONTWAIT) <= 0) {
		finish(a);
		return;
	}
	a->has_deputy = true;
	sock_link_stop_reading(&a->link);
	start_deputy(a);
}

static void end_if_silent(void *ctx)
{
	struct asking *a = ctx;

	if (!a->has_deputy)
		finish(a);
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
	_cleanup_free_ struct asking *a = calloc(1, sizeof(*a));
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (!a || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) || are_too_many(svc, peer.uid)) {
		send(fd, &later, sizeof(later), MSG_NOSIGNAL | MSG_DONTWAIT);
		close(fd);
	} else if (!sock_link_open(&a->link, svc->loop, fd, has_said, a)) {
		a->svc = svc;
		a->uid = peer.uid;
		LL_PREPEND(svc->asking, a);
		sock_link_set_timer(&TAKE_PTR(a)->link, SILENT_MS, end_if_silent);
	}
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
	if (svc->door_fd > 0 && !uv_is_active((uv_handle_t *)&svc->door))
		uv_poll_start(&svc->door, UV_READABLE, on_knock);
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
