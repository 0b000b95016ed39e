/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/unix/daemon/unix_proxies.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/hash.h"
#include "common/log.h"
#include "common/process/sock_link.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/files/homefs/proxy_request.h"
#include "migrate/guest/guest.h"
#include "migrate/unix/daemon/unix_router.h"

#define PROXY_DIR "proxies"

struct asker {
	struct service *svc;
	struct sock_link link;
};

static void answer(void *ctx, int status, struct wire_blob name)
{
	struct asker *a = ctx;
	struct proxy_reply reply = { .status = status };

	if (!status)
		snprintf(reply.path, sizeof(reply.path), "%s/" PROXY_DIR "/%.*s",
			 a->svc->conf.run_dir, (int)name.len, (const char *)name.p);
	send(a->link.fd, &reply, sizeof(reply), MSG_NOSIGNAL);
	sock_link_close(&a->link, free);
}

/*
 * There is one relay for each stay and each set of rights. A restarted daemon finds it by this.
 * It may leave with the job, so the processes that stay behind get another.
 */
static uint64_t relay_for(const struct guest *g, const struct proxy_request *request)
{
	const struct rights *user = &request->user;
	const uint64_t numbers[] = { g->job.root_start, g->job.moves | (uint64_t)g->went_to << 32,
				     user->uid, user->gid,
				     request->bind.is_alone ? request->bind.ino : 0 };
	const uint64_t id = fnv_add(fnv_add_text(FNV_START, g->job.id), numbers, sizeof(numbers));

	return fnv_add(id, user->groups.v, MIN(user->groups.n, WIRE_U32S_MAX) * sizeof(uint32_t));
}

static int find_end(struct service *svc, const struct proxy_request *request,
		    struct unix_end **ret_end)
{
	const struct guest *g = svc->guests;
	struct unix_end_name name;

	while (g && g->job.root != request->job)
		g = g->next;
	if (!g || !g->job.moves)
		return svc->adopting ? -EBUSY : -ESRCH;
	/* The job has closed it, though home may not know that yet. */
	if (!request->bind.pid && request->bind.ino && !g->went_to)
		return -ECONNREFUSED;
	name = (struct unix_end_name){ .relay = relay_for(g, request),
				       g->job.moves,
				       request->home };
	memcpy(name.job, g->job.id, sizeof(name.job));
	for (*ret_end = NULL; (*ret_end = unix_end_next(svc, name.job, *ret_end));)
		if (unix_end_name(*ret_end)->relay == name.relay)
			return 0;
	return unix_end_spawn(svc, &name, ret_end);
}

static int pass_on(struct asker *a, const struct proxy_request *request)
{
	const struct relay_control head = { .op = RELAY_PROXY,
					    .node = a->svc->conf.node_id,
					    .arg = (uint32_t)request->job };
	_cleanup_close_ int dir = open(PATH_JOIN(a->svc->conf.run_dir, PROXY_DIR),
				       O_PATH | O_CLOEXEC);
	_cleanup_close_ int file = memfd_create("cfs-proxy", MFD_CLOEXEC);
	struct unix_end *end;

	if (dir < 0 || file < 0 || write(file, request, sizeof(*request)) < 0)
		return -errno;
	return find_end(a->svc, request, &end) ?:
		       unix_end_call(end, &head, (int[]){ dir, file }, 2, answer, a);
}

static void asked(void *ctx, bool is_broken)
{
	struct asker *a = ctx;
	struct proxy_request request;
	int r = -EBADMSG;

	sock_link_stop_reading(&a->link);
	if (!is_broken && recv(a->link.fd, &request, sizeof(request), 0) == sizeof(request) &&
	    memchr(request.path, 0, sizeof(request.path)))
		r = pass_on(a, &request);
	if (r)
		answer(a, r, (struct wire_blob){ 0 });
}

static void knocked(void *ctx, bool is_broken)
{
	const struct asker *listener = ctx;
	struct asker *a = is_broken ? NULL : malloc(sizeof(*a));

	if (a && !sock_link_accept(&a->link, &listener->link, asked, a))
		a->svc = listener->svc;
	else
		free(a);
}

void unix_proxies_start(struct service *svc)
{
	static struct asker listener;
	const char *dir = PATH_JOIN(svc->conf.run_dir, PROXY_DIR);
	int sock, r;

	mkdir(dir, 0711);
	listener.svc = svc;
	sock = chmod(dir, 0711) ? -errno :
				  unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, SOMAXCONN,
					      "%s/" PROXY_SOCKET, svc->conf.run_dir);
	r = sock_link_open(&listener.link, svc->loop, sock, knocked, &listener);
	if (r)
		log_warn("migrate",
			 "moved jobs cannot connect to the Unix sockets of their home: %s",
			 strerror(-r));
}
