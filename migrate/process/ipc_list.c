/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lists the objects of an IPC namespace. The kernel gives pids as the caller sees them. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/process/detached_mount.h"
#include "common/proc.h"
#include "migrate/process/ipc.h"

union semun {
	struct semid_ds *buf;
	struct seminfo *info;
};

struct listing {
	const struct tree *tree;
	struct ipc_objects *objects;
	bool with_posix_queues;
};

/* The one of A and B that belongs to the tree; 0: neither. */
static pid_t member(const struct listing *l, pid_t a, pid_t b)
{
	return tree_has(l->tree, a) ? a : tree_has(l->tree, b) ? b : 0;
}

static int list_queues(const struct listing *l)
{
	union {
		struct msginfo info;
		struct msqid_ds ds;
	} u;
	int last = msgctl(0, MSG_INFO, &u.ds), r = 0;

	for (int i = 0; i <= last && !r; i++) {
		struct ipc_object o = { .kind = IPC_KIND_MSG };

		o.id = msgctl(i, MSG_STAT_ANY, &u.ds);
		if (o.id < 0)
			continue;
		o.perm = u.ds.msg_perm;
		o.changed_s = u.ds.msg_ctime;
		o.user = member(l, u.ds.msg_lspid, u.ds.msg_lrpid);
		r = ARRAY_ADD(l->objects->v, l->objects->nr, o);
	}
	return r;
}

static int list_semaphores(const struct listing *l)
{
	struct seminfo info;
	int last = semctl(0, 0, SEM_INFO, (union semun){ .info = &info }), r = 0;

	for (int i = 0; i <= last && !r; i++) {
		struct ipc_object o = { .kind = IPC_KIND_SEM };
		struct semid_ds ds = { 0 };

		o.id = semctl(i, 0, SEM_STAT_ANY, (union semun){ .buf = &ds });
		if (o.id < 0)
			continue;
		o.perm = ds.sem_perm;
		o.changed_s = ds.sem_ctime;
		for (int nr = 0; nr < (int)ds.sem_nsems && !o.user; nr++)
			o.user = member(l, semctl(o.id, nr, GETPID), 0);
		r = ARRAY_ADD(l->objects->v, l->objects->nr, o);
	}
	return r;
}

static int list_segments(const struct listing *l)
{
	union {
		struct shm_info info;
		struct shmid_ds ds;
	} u;
	int last = shmctl(0, SHM_INFO, &u.ds), r = 0;

	for (int i = 0; i <= last && !r; i++) {
		struct ipc_object o = { .kind = IPC_KIND_SHM };

		o.id = shmctl(i, SHM_STAT_ANY, &u.ds);
		l->objects->has_attached |= o.id >= 0 && u.ds.shm_nattch;
		/* A removed segment lives only in mappings. */
		if (o.id < 0 || u.ds.shm_perm.mode & SHM_DEST)
			continue;
		o.perm = u.ds.shm_perm;
		o.changed_s = u.ds.shm_ctime;
		o.user = member(l, u.ds.shm_cpid, u.ds.shm_lpid);
		r = ARRAY_ADD(l->objects->v, l->objects->nr, o);
	}
	return r;
}

/* Only a mount shows the names, and the node need not have one. */
static int find_posix_queue(struct ipc_objects *o)
{
	_cleanup_close_ int mnt = detached_mount("mqueue", "", 0);
	_cleanup_dir_ DIR *d = NULL;

	if (mnt < 0)
		return mnt == -ENODEV ? 0 : mnt;
	d = dir_from_fd(openat(mnt, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	if (!d)
		return -errno;
	DIR_FOREACH(d, e)
		if (e->d_type == DT_REG && !o->posix_queue[0])
			snprintf(o->posix_queue, sizeof(o->posix_queue), "%s", e->d_name);
	return 0;
}

static int list_all(void *ctx)
{
	const struct listing *l = ctx;
	int r = list_queues(l);

	r = r ? r : list_semaphores(l);
	r = r ? r : list_segments(l);
	return r || !l->with_posix_queues ? r : find_posix_queue(l->objects);
}

struct visit {
	int ns; /* -1: the caller's */
	int (*fn)(void *ctx);
	void *ctx;
	int result;
};

/* [its own thread] So that no worker is ever left in a job's namespace. */
static void *enter_and_run(void *arg)
{
	struct visit *v = arg;

	v->result = v->ns >= 0 && setns(v->ns, CLONE_NEWIPC) ? -errno : v->fn(v->ctx);
	return NULL;
}

static bool shares_namespace(pid_t pid)
{
	return tree_namespace(pid, "ipc") == tree_namespace(getpid(), "ipc");
}

int ipc_run(pid_t where, int (*fn)(void *ctx), void *ctx)
{
	struct visit v = { .ns = -1, .fn = fn, .ctx = ctx };
	_cleanup_close_ int ns = -1;
	pthread_t thread;
	int r;

	if (!shares_namespace(where)) {
		v.ns = ns = open(PROC_PATH("%d/ns/ipc", where), O_RDONLY | O_CLOEXEC);
		if (ns < 0)
			return errno == ENOENT ? -ESRCH : -errno;
	}
	r = pthread_create(&thread, NULL, enter_and_run, &v);
	if (r)
		return -r;
	pthread_join(thread, NULL);
	return v.result;
}

int ipc_list(const struct tree *tree, bool with_posix_queues, struct ipc_objects *objects)
{
	struct listing l = { .tree = tree,
			     .objects = objects,
			     .with_posix_queues = with_posix_queues };
	pid_t root = tree->procs[0].pid;
	int r = shares_namespace(root) ? list_all(&l) : ipc_run(root, list_all, &l);

	return r == -ESRCH ? 0 : r; /* the process has ended */
}
