/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-exitwatch, a child of cfsd: sleeps until cfsd has exited, and then tells the voters
 * (cluster/client/exit_notice.h). A cfsd that stops in good order ends it before.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cluster/client/exit_notice.h"
#include "cluster/config/tree_shape.h"
#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "common/input.h"
#include "common/log.h"
#include "common/unix.h"
#include "wire/tls/tls.h"

/* Returns when all threads of the parent have exited. -ESRCH: PID is not the parent any more. */
static int await_exit(pid_t pid)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(pid);
	struct pollfd p = { .fd = pidfd, .events = POLLIN };

	if (pidfd < 0)
		return -errno;
	/* Only now is it certain that the number was not given to another process. */
	if (getppid() != pid)
		return -ESRCH;
	while (poll(&p, 1, -1) < 0)
		if (errno != EINTR)
			return -errno;
	return p.revents & POLLIN ? 0 : -EIO;
}

/*
 * Every version of cfsd holds LevelDB's lock on the Raft log before it asks for a lease. Unlike the
 * flock on cfsd.lock, it can be tested without taking it, which would make a new cfsd fail.
 */
static bool no_cfsd_runs(void *lock_path)
{
	_cleanup_close_ int fd = open(lock_path, O_RDONLY | O_CLOEXEC);
	struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };

	return fd >= 0 && fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type == F_UNLCK;
}

static int tell_voters(const char *state_dir, struct tls_identity *tls)
{
	_cleanup_config_ const struct config *config = NULL;
	struct node_identity id;
	struct rpc_self self;
	char lock_path[PATH_MAX];
	uv_loop_t loop;
	int r = node_identity_load(state_dir, &id);

	if (!r)
		r = config_file_load(state_dir, &config);
	/* Such a node has no lease, and thousands of notices at once would keep the voters busy. */
	if (!r && !tree_needs_heartbeats(config, id.id))
		return 0;
	if (!r)
		r = uv_loop_init(&loop);
	if (r < 0)
		return r;
	snprintf(lock_path, sizeof(lock_path), "%s/cluster/LOCK", state_dir);
	self = (struct rpc_self){ id.cluster_id, id.id, RPC_ROLE_CLIENT, id.name };
	log_warn("exitwatch", "cfsd has exited without a handover: telling the voters");
	r = exit_notice_run(&loop, &self, tls, config, no_cfsd_runs, lock_path);
	uv_loop_close(&loop);
	return r;
}

int main(int argc, char **argv)
{
	const char *state_dir = state_dir_choose(NULL);
	struct tls_identity *tls = NULL;
	char tls_dir[PATH_MAX];
	uint64_t pid;
	int r;

	if (argc != 2 || input_number(input_of(argv[1]), 1, INT_MAX, &pid) < 0) {
		fputs("usage: cfs-exitwatch PID, as cfsd runs it: see cfsd(8)\n", stderr);
		return 2;
	}
	snprintf(tls_dir, sizeof(tls_dir), "%s/tls", state_dir);
	r = tls_identity_load(tls_dir, &tls);
	/* Programs on all nodes will wait for it, also under load. A refusal only costs time. */
	sched_setscheduler(0, SCHED_RR, &(struct sched_param){ .sched_priority = 1 });
	if (!r)
		r = await_exit((pid_t)pid);
	if (!r)
		r = tell_voters(state_dir, tls);
	if (r < 0)
		log_warn("exitwatch",
			 "cannot report an exit of cfsd (%s): a failover will wait for its leases",
			 strerror(-r));
	tls_identity_free(tls);
	/* cfsd would start it again after a failure, which would only repeat. */
	return 0;
}
