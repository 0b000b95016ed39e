/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/job_ipc.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/process/ipc.h"

#define VALUE_MAX 64
#define MQUEUE_DIR "/dev/mqueue"

/* A new namespace starts with the kernel's defaults, not with the administrator's settings. */
static const char *const limits[] = {
	"/proc/sys/kernel/msgmax",
	"/proc/sys/kernel/msgmnb",
	"/proc/sys/kernel/msgmni",
	"/proc/sys/kernel/sem",
	"/proc/sys/kernel/shmall",
	"/proc/sys/kernel/shmmax",
	"/proc/sys/kernel/shmmni",
	"/proc/sys/kernel/shm_rmid_forced",
	"/proc/sys/fs/mqueue/msg_default",
	"/proc/sys/fs/mqueue/msg_max",
	"/proc/sys/fs/mqueue/msgsize_default",
	"/proc/sys/fs/mqueue/msgsize_max",
	"/proc/sys/fs/mqueue/queues_max",
};

/* A failure only warns: /proc/sys is read-only in many containers. */
static void set_limit(const char *path, const char *value)
{
	char current[VALUE_MAX];
	int r;

	text_file_read(path, current, sizeof(current));
	r = strcmp(current, value) ? text_file_write(path, value) : 0;
	if (r)
		log_warn("job", "cannot give the job the node's %s: %s", path, strerror(-r));
}

int job_ipc_isolate(void)
{
	char values[ARRAY_LEN(limits)][VALUE_MAX];
	struct statfs fs;

	for (size_t i = 0; i < ARRAY_LEN(limits); i++)
		text_file_read(limits[i], values[i], VALUE_MAX); /* "" if this kernel lacks it */
	if (unshare(CLONE_NEWIPC))
		return -errno;
	for (size_t i = 0; i < ARRAY_LEN(limits); i++)
		set_limit(limits[i], values[i]);
	if (statfs(MQUEUE_DIR, &fs) || fs.f_type != MQUEUE_MAGIC)
		return 0;
	if (mount("mqueue", MQUEUE_DIR, "mqueue", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL))
		return -errno;
	return 0;
}

/* Names only the first: the lines for a user have little room. */
static void report_objects(const struct ipc_objects *objects, const char *node, FILE *out)
{
	static const char *const kinds[] = {
		[IPC_KIND_MSG] = "queue",
		[IPC_KIND_SEM] = "semaphore",
		[IPC_KIND_SHM] = "segment",
	};
	size_t nr = 0;

	for (size_t i = 0; i < objects->nr; i++) {
		const struct ipc_object *o = &objects->v[i];

		if (o->perm.__key != IPC_PRIVATE && !nr++)
			fprintf(out, "System V %s 0x%08x", kinds[o->kind], (unsigned)o->perm.__key);
	}
	if (objects->posix_queue[0] && !nr++)
		fprintf(out, "POSIX queue /%s", ESCAPED_PATH(objects->posix_queue));
	if (nr)
		fprintf(out,
			"%s is removed with the job, and no other program could see it, because "
			"the job created it on %s: keep such a job on its home node\n",
			nr > 1 ? " (one of several objects)" : "", node);
}

void job_ipc_report(pid_t job, const char *node, FILE *out)
{
	struct tree_proc root = { .pid = job };
	const struct tree tree = { .nr = 1, .procs = &root };
	struct ipc_objects objects = { 0 };

	if (tree_namespace(job, "ipc") == tree_namespace(getpid(), "ipc"))
		return;
	if (!ipc_list(&tree, true, &objects))
		report_objects(&objects, node, out);
	free(objects.v);
}
