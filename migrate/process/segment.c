/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/process/proc_maps.h"
#include "migrate/process/ipc.h"

#define NEXT_ID "/proc/sys/kernel/shm_next_id"
#define PERMISSIONS 0777

/* NEXT_ID is one setting for all threads. */
static pthread_mutex_t next_id_lock = PTHREAD_MUTEX_INITIALIZER;

bool segment_is_name(const char *link)
{
	return !strncmp(link, "/SYSV", 5) && strspn(link + 5, "0123456789abcdef") == 8 &&
	       !strcmp(link + 13, " (deleted)");
}

/* The inode number of a segment is its id. */
bool segment_is_attached_by(pid_t pid, int id)
{
	PROC_MAPS_FOREACH(pid, map)
		if (segment_is_name(map.name) && (int)map.ino == id)
			return true;
	return false;
}

const struct segment *segments_find(const struct segments *all, int id)
{
	for (size_t i = 0; i < all->nr; i++)
		if (all->v[i].id == id)
			return &all->v[i];
	return NULL;
}

static int add_mappings(struct segments *all, pid_t pid)
{
	PROC_MAPS_FOREACH(pid, map) {
		const struct segment *known;

		if (!segment_is_name(map.name))
			continue;
		known = segments_find(all, (int)map.ino);
		if (known)
			all->v[known - all->v].nr_mappings++;
		else if (all->nr < SEGMENTS_MAX)
			all->v[all->nr++] = (struct segment){ .id = (int)map.ino,
							      .nr_mappings = 1,
							      .pid = pid,
							      .start = map.start,
							      .end = map.end };
		else
			return -E2BIG;
	}
	return 0;
}

/* A segment that has gone since the mappings were read is left out. */
static int stat_all(void *ctx)
{
	struct segments *all = ctx;
	size_t nr = 0;

	for (size_t i = 0; i < all->nr; i++) {
		if (!shmctl(all->v[i].id, IPC_STAT, &all->v[i].ds))
			all->v[nr++] = all->v[i];
		else if (errno != EINVAL && errno != EIDRM)
			return -errno;
	}
	all->nr = nr;
	return 0;
}

int segments_of(const struct tree *tree, struct segments *ret_segments)
{
	int r = 0;

	ret_segments->nr = 0;
	for (size_t i = 0; i < tree->nr && !r; i++)
		r = add_mappings(ret_segments, tree->procs[i].pid);
	return r || !ret_segments->nr ? r : ipc_run(tree->procs[0].pid, stat_all, ret_segments);
}

static int open_mapping(pid_t pid, uint64_t start, uint64_t end, int flags)
{
	int fd = open(PROC_PATH("%d/map_files/%" PRIx64 "-%" PRIx64, pid, start, end),
		      flags | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int segment_open(const struct segment *seg)
{
	return open_mapping(seg->pid, seg->start, seg->end, O_RDONLY);
}

/* ---- on the target ---- */

/*
 * A tree that was killed, or a restore that was cut off, leaves its segment behind. Without a key
 * too little tells it from another program's.
 */
static bool is_left_over(const struct segment *seg, int id, const struct shmid_ds *ds)
{
	return id == seg->id && !ds->shm_nattch && ds->shm_perm.__key != IPC_PRIVATE &&
	       ds->shm_perm.__key == seg->ds.shm_perm.__key && ds->shm_segsz == seg->ds.shm_segsz &&
	       ds->shm_perm.cuid == seg->ds.shm_perm.cuid &&
	       ds->shm_perm.uid == seg->ds.shm_perm.uid;
}

int segment_check_free(const struct segment *seg)
{
	key_t key = seg->ds.shm_perm.__key;
	struct shmid_ds ds;
	/* The low bits of an id are a slot of the kernel's table, and this finds whatever is in it.
	 */
	int id = shmctl(seg->id, SHM_STAT_ANY, &ds);

	if (id >= 0 && is_left_over(seg, id, &ds))
		return 0;
	if (key != IPC_PRIVATE && shmget(key, 0, 0) >= 0)
		return -EEXIST;
	return id >= 0 ? -EADDRINUSE : 0;
}

/* The system call changes only this thread, which ipc_run() ends afterwards. */
static int get_as_creator(const struct shmid_ds *ds)
{
	const struct ipc_perm *perm = &ds->shm_perm;
	int id = -1, error;

	if (!syscall(SYS_setresgid, -1, perm->cgid, -1) &&
	    !syscall(SYS_setresuid, -1, perm->cuid, -1))
		id = shmget(perm->__key, ds->shm_segsz,
			    IPC_CREAT | IPC_EXCL | (int)(perm->mode & PERMISSIONS));
	error = errno;
	if (syscall(SYS_setresuid, -1, getuid(), -1))
		return -errno;
	return id < 0 ? -error : id;
}

static int get_with_id(const struct segment *seg)
{
	LOCK_SCOPE(&next_id_lock);
	_cleanup_close_ int next = open(NEXT_ID, O_WRONLY | O_CLOEXEC);
	int id;

	if (next < 0 || dprintf(next, "%d", seg->id) < 0)
		return -errno;
	id = get_as_creator(&seg->ds);
	if (id == seg->id)
		return 0;
	if (id >= 0) {
		shmctl(id, IPC_RMID, NULL);
		return -EADDRINUSE;
	}
	/* Otherwise the next program to create a segment would get the id. */
	return pwrite(next, "-1", 2, 0) < 0 ? -errno : id;
}

static int open_contents(const struct segment *seg)
{
	uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
	void *at = shmat(seg->id, NULL, 0);
	uint64_t start = (uintptr_t)at, len = (seg->ds.shm_segsz + page - 1) / page * page;
	int fd;

	if ((intptr_t)at == -1)
		return -errno;
	fd = open_mapping(getpid(), start, start + len, O_RDWR);
	shmdt(at);
	return fd;
}

static int create(void *ctx)
{
	struct segment *seg = ctx;
	int r = segment_check_free(seg);
	struct shmid_ds ds;

	if (r)
		return r;
	if (!shmctl(seg->id, IPC_STAT, &ds) && is_left_over(seg, seg->id, &ds))
		shmctl(seg->id, IPC_RMID, NULL);
	r = get_with_id(seg);
	if (r)
		return r;
	r = shmctl(seg->id, IPC_SET, &seg->ds) ? -errno : open_contents(seg);
	if (r < 0)
		shmctl(seg->id, IPC_RMID, NULL);
	return r;
}

int segment_create(pid_t where, const struct segment *seg)
{
	struct segment copy = *seg;

	return ipc_run(where, create, &copy);
}

/* IPC_SET also dates the segment after its processes, as plan_ipc.c demands of the next move. */
static int finish(void *ctx)
{
	struct segment *seg = ctx;
	unsigned mode = seg->ds.shm_perm.mode;

	if (shmctl(seg->id, IPC_SET, &seg->ds) ||
	    (mode & SHM_LOCKED && shmctl(seg->id, SHM_LOCK, NULL)) ||
	    (mode & SHM_DEST && shmctl(seg->id, IPC_RMID, NULL)))
		return -errno;
	return 0;
}

int segment_finish(pid_t where, const struct segment *seg)
{
	struct segment copy = *seg;

	return ipc_run(where, finish, &copy);
}

static int remove_id(void *ctx)
{
	return shmctl(*(const int *)ctx, IPC_RMID, NULL) ? -errno : 0;
}

void segment_remove(pid_t where, const struct segment *seg)
{
	int id = seg->id;

	ipc_run(where, remove_id, &id);
}
