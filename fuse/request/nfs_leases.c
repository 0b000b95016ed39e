/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/request/nfs_leases.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "fuse/kernel/caller.h"

/* Reading /proc costs more than an open. No thread's number goes to another in this time. */
enum { TRUST_MS = 1000 };
enum { WARN_MS = 60000 };

static bool is_nfs_server(uint32_t thread)
{
	char name[32];

	return !caller_read(thread, "comm", name, sizeof(name)) && !strcmp(name, "nfsd\n");
}

static bool leases_are_enabled(void)
{
	_cleanup_close_ int fd = open("/proc/sys/fs/leases-enable", O_RDONLY | O_CLOEXEC);
	char digit = '0';

	return fd >= 0 && read(fd, &digit, 1) == 1 && digit != '0';
}

int nfs_leases_check_open(const struct request *rq)
{
	const uint32_t thread = request_thread(rq);
	struct mount *m = rq->t->m;
	struct mount_opener *known = &m->openers[thread % MOUNT_OPENERS];
	uint64_t now = uv_now(rq->t->loop);

	if (!thread || (known->thread == thread && now < known->until_ms))
		return 0;
	if (!is_nfs_server(thread) || !leases_are_enabled()) {
		*known = (struct mount_opener){ thread, now + TRUST_MS };
		return 0;
	}
	if (now >= m->warn_of_nfs_at_ms) {
		m->warn_of_nfs_at_ms = now + WARN_MS;
		log_warn("mount",
			 "%s refuses the NFS server's opens, because with leases NFS clients would "
			 "miss the changes of other nodes. Set the sysctl fs.leases-enable to 0",
			 m->conf.dir);
	}
	return -EACCES;
}
