/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/daemon/node_lease.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cluster/config/tree_shape.h"
#include "cluster/local/job_lease.h"
#include "common/log.h"

enum { START_AGAIN_MS = 1000, ASK_TIMEOUT_MS = 3000 };

void node_lease_update(struct node_lease *l)
{
	if (l->epoch && !poll(&(struct pollfd){ .fd = l->pidfd, .events = POLLIN }, 1, 0))
		return;
	if (l->epoch)
		close(l->pidfd);
	l->epoch = 0;
	l->pidfd = job_lease_open(&l->epoch);
	if (l->epoch)
		l->started_ms = 0;
}

static void ignore_answer(void *ctx, int status, const void *rep)
{
	(void)ctx, (void)status, (void)rep;
}

void node_lease_acquire(struct node_lease *l)
{
	struct service *svc = l->svc;
	struct rpc_conn *cfsd = confwatch_own_conn(svc->conf.watch);
	const uint64_t now_ms = uv_now(svc->loop);
	int r;

	if (l->started_ms && now_ms < l->started_ms + START_AGAIN_MS)
		return;
	l->started_ms = now_ms;
	r = service_spawn(svc, (struct spawn_options){ SPAWN_ARGS("cfs-lease"),
						       SPAWN_FDS(-1, -1, STDERR_FILENO),
						       .is_detached = true });
	if (r < 0)
		log_error("job", "this node runs no declared jobs: cannot start cfs-lease: %s",
			  strerror(-r));
	/* In a large cluster, this makes cfsd send heartbeats until the node holds a copy. */
	if (cfsd && config_is_large(svc->config))
		rpc_call(cfsd, MSG_status_direct, &(struct msg_status_direct_req){}, ASK_TIMEOUT_MS,
			 ignore_answer, NULL);
}
