/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The history's file is always on a tmpfs, so the loop may read and write it. */
#include "migrate/move/cpu_check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/guest/guest.h"
#include "migrate/process/cpu.h"

int cpu_history_load(int dir, char **ret_history)
{
	size_t len;
	int r;

	if (dir < 0)
		return -EBADF;
	r = file_load(FD_PATH(dir), CPU_HISTORY_FILE, CPU_HISTORY_MAX, ret_history, &len);
	if (r == -ENOENT)
		*ret_history = NULL;
	return r == -ENOENT ? 0 : r;
}

int cpu_history_of(const struct guest *guest, char **ret_history)
{
	_cleanup_free_ char *earlier = NULL;
	char here[CPU_TEXT_MAX];
	int r = guest && guest->layers >= 0 ? cpu_history_load(guest->layers, &earlier) : 0;

	if (r)
		return r;
	cpu_describe(here);
	*ret_history = cpu_history_add(earlier, here);
	return *ret_history ? 0 : -ENOMEM;
}

int cpu_history_store(int dir, const char *history)
{
	_cleanup_close_ int fd = openat(dir, CPU_HISTORY_FILE,
					O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : file_write_all(fd, history, strlen(history), 0);
}

int cpu_check_answer(const char *history, const char *node, int status,
		     const struct msg_cpu_features_rep *rep, char ret_reason[REASON_MAX])
{
	if (status == -ENOSYS &&
	    !cpu_is_same_kind(history, CPU_UNDESCRIBED, ret_reason, REASON_MAX))
		return -EOPNOTSUPP;
	/* A refusal would stop every move to the nodes that a rolling upgrade has not reached. */
	if (status == -ENOSYS) {
		log_warn("migrate",
			 "%s runs an older version of CFS, so its processor is not "
			 "compared with what the process needs: upgrade that node",
			 node);
		return 0;
	}
	if (status)
		return status;
	if (!cpu_can_run(history, rep->features, getenv(CPU_IGNORE_ENV), ret_reason, REASON_MAX))
		return -EOPNOTSUPP;
	return 0;
}

static void on_features(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	char here[CPU_TEXT_MAX];

	(void)ctx;
	(void)conn;
	(void)msg;
	cpu_describe(here);
	rpc_reply(rq, 0, &(struct msg_cpu_features_rep){ .features = here });
}

void cpu_check_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_cpu_features, on_features, svc);
}
