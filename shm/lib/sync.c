/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Publishing, mutexes and barriers. */
#include <errno.h>
#include <unistd.h>

#include "shm/lib/handle.h"

int cfs_shm_publish(struct cfs_shm *shm)
{
	if (!shm->is_writable)
		return -EBADF;
	return shm_handle_call(shm, (struct shm_request){ .op = SHM_OP_PUBLISH }).status;
}

static int call_mutex(struct cfs_shm *shm, enum shm_op op, unsigned mutex)
{
	struct shm_request request = { .op = op, .object = mutex, .argument = (uint32_t)gettid() };

	return shm_handle_call(shm, request).status;
}

static int lock(struct cfs_shm *shm, enum shm_op op, unsigned mutex)
{
	int r;

	if (!shm->is_writable)
		return -EBADF;
	if (mutex >= SHM_MUTEXES)
		return -EINVAL;
	if (shm->holders[mutex] == gettid())
		return op == SHM_OP_LOCK ? -EDEADLK : -EBUSY;
	r = call_mutex(shm, op, mutex);
	if (!r || r == -EOWNERDEAD)
		shm->holders[mutex] = gettid();
	return r;
}

int cfs_shm_lock(struct cfs_shm *shm, unsigned mutex)
{
	return lock(shm, SHM_OP_LOCK, mutex);
}

int cfs_shm_trylock(struct cfs_shm *shm, unsigned mutex)
{
	return lock(shm, SHM_OP_TRYLOCK, mutex);
}

int cfs_shm_unlock(struct cfs_shm *shm, unsigned mutex)
{
	if (!shm->is_writable)
		return -EBADF;
	if (mutex >= SHM_MUTEXES)
		return -EINVAL;
	if (shm->holders[mutex] != gettid())
		return -EPERM;
	shm->holders[mutex] = 0;
	return call_mutex(shm, SHM_OP_UNLOCK, mutex);
}

int cfs_shm_barrier(struct cfs_shm *shm, unsigned barrier, unsigned count)
{
	struct shm_request request = {
		.op = SHM_OP_BARRIER, .object = barrier, .argument = count, .deaths = shm->deaths
	};
	struct shm_reply reply;

	if (!shm->is_writable)
		return -EBADF;
	if (atomic_exchange(&shm->is_at_barrier, true))
		return -EBUSY;
	reply = shm_handle_call(shm, request);
	if (reply.status == -EOWNERDEAD)
		shm->deaths = reply.deaths;
	shm->is_at_barrier = false;
	return reply.status;
}

unsigned cfs_shm_deaths(const struct cfs_shm *shm)
{
	return shm->deaths;
}
