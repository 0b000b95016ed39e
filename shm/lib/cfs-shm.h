/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * libcfs-shm: memory shared across the nodes of a CFS cluster. See libcfs-shm(3).
 *
 * A function that returns int gives 0 or a negative errno. Threads may share a handle.
 */
#ifndef CFS_SHM_H
#define CFS_SHM_H

#include <stddef.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#define CFS_SHM_PAGE 4096 /* the unit in which memory moves between nodes */
#define CFS_SHM_MUTEXES 1024 /* in each segment, numbered from 0 */
#define CFS_SHM_RDONLY 1u /* a flag of cfs_shm_open() */

struct cfs_shm;

/* Creates a segment of zeros as the file PATH in the cluster. unlink(2) removes it. */
int cfs_shm_create(const char *path, size_t size, mode_t mode);
int cfs_shm_open(const char *path, unsigned flags, struct cfs_shm **ret_shm);
/* Publishes and unmaps. It frees SHM even if it fails. An exit without it counts as a death. */
int cfs_shm_close(struct cfs_shm *shm);

/* The address differs between processes, so store offsets in the segment, not pointers. */
void *cfs_shm_data(const struct cfs_shm *shm);
size_t cfs_shm_size(const struct cfs_shm *shm);

/* Returns when the caller's earlier stores will survive the death of any node. */
int cfs_shm_publish(struct cfs_shm *shm);

/* -EOWNERDEAD: the caller has the mutex, but its last holder died, so repair the data. */
int cfs_shm_lock(struct cfs_shm *shm, unsigned mutex);
/* The same, or -EBUSY. */
int cfs_shm_trylock(struct cfs_shm *shm, unsigned mutex);
/* Publishes, then unlocks. */
int cfs_shm_unlock(struct cfs_shm *shm, unsigned mutex);

/*
 * Publishes, then waits until COUNT handles wait at the same BARRIER, which is any number.
 * -EOWNERDEAD: a process has died, the caller has not passed, and cfs_shm_deaths() has grown.
 */
int cfs_shm_barrier(struct cfs_shm *shm, unsigned barrier, unsigned count);
/* The writers that have died since the segment's creation, as of the open or the last barrier. */
unsigned cfs_shm_deaths(const struct cfs_shm *shm);

/* The cause of an error of this library, with the remedy if there is one. */
const char *cfs_shm_strerror(int err);

#ifdef __cplusplus
}
#endif

#endif
