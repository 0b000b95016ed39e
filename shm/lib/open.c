/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Opens and closes a segment, and keeps a forked child away from it. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "shm/lib/handle.h"
#include "shm/mapping.h"

_Static_assert(CFS_SHM_PAGE == SHM_PAGE && CFS_SHM_MUTEXES == SHM_MUTEXES, "cfs-shm.h is wrong");

enum { CONNECT_TRIES = 10 };

/* At file scope, because pthread_atfork(3) passes no argument. The lock delays a fork. */
static pthread_mutex_t handles_lock = PTHREAD_MUTEX_INITIALIZER;
static struct cfs_shm *handles;

static size_t mapped_len(const struct cfs_shm *shm)
{
	return shm_bytes(shm_pages(shm->size));
}

static void close_fd(int *fd)
{
	if (*fd >= 0)
		close(TAKE_FD(*fd));
}

static void close_fds(struct cfs_shm *shm)
{
	close_fd(&shm->socket);
	close_fd(&shm->uffd);
	close_fd(&shm->memfd);
	close_fd(&shm->file);
}

static void before_fork(void)
{
	pthread_mutex_lock(&handles_lock);
}

static void after_fork(void)
{
	pthread_mutex_unlock(&handles_lock);
}

/*
 * The child's copy of the socket would hide the parent's death. The child has no mapping, and the
 * addresses stay reserved, so that an old pointer cannot lead into other memory.
 */
static void after_fork_in_child(void)
{
	struct cfs_shm *shm;

	DL_FOREACH(handles, shm) {
		if (shm->data && !shm->is_inherited &&
		    mmap(shm->data, mapped_len(shm), PROT_NONE,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) == MAP_FAILED)
			shm->data = NULL;
		close_fds(shm);
		shm->is_inherited = true;
		shm->is_writable = false;
	}
	after_fork();
}

static int handle_new(struct cfs_shm **ret_shm)
{
	static bool watches_forks;
	LOCK_SCOPE(&handles_lock);
	struct cfs_shm *shm;

	if (!watches_forks && pthread_atfork(before_fork, after_fork, after_fork_in_child))
		return -ENOMEM;
	watches_forks = true;
	shm = calloc(1, sizeof(*shm));
	if (!shm)
		return -ENOMEM;
	shm->file = shm->socket = shm->memfd = shm->uffd = -1;
	pthread_mutex_init(&shm->lock, NULL);
	DL_APPEND(handles, shm);
	*ret_shm = shm;
	return 0;
}

static void handle_free(struct cfs_shm *shm)
{
	LOCK_SCOPE(&handles_lock);

	if (shm->data)
		munmap(shm->data, mapped_len(shm));
	close_fds(shm);
	DL_DELETE(handles, shm);
	free(shm);
}

static int renew_socket(struct cfs_shm *shm)
{
	LOCK_SCOPE(&handles_lock);

	close_fd(&shm->socket);
	shm->socket = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	return shm->socket < 0 ? -errno : 0;
}

static int connect_agent(struct cfs_shm *shm)
{
	const struct sockaddr_un address = { AF_UNIX, SHM_SOCKET };
	struct shm_request request = { .op = SHM_OP_OPEN };
	struct shm_reply reply = { 0 };
	int r = renew_socket(shm);

	if (r)
		return r;
	if (TEMP_FAILURE_RETRY(connect(shm->socket, (const void *)&address, sizeof(address))) < 0)
		return errno == ENOENT ? -ECONNREFUSED : -errno;
	r = shm_handle_exchange(shm, &request, shm->file, &reply, &shm->memfd);
	shm->size = reply.size;
	return !r && shm->memfd < 0 ? -EMFILE : r;
}

static int map_memory(struct cfs_shm *shm, int prot)
{
	LOCK_SCOPE(&handles_lock);

	shm->uffd = shm_mapping_create(shm->memfd, mapped_len(shm), prot, &shm->data);
	return shm->uffd < 0 ? shm->uffd : 0;
}

static int attach(struct cfs_shm *shm)
{
	struct shm_request request = { .op = SHM_OP_ATTACH, .address = (uintptr_t)shm->data };
	struct shm_reply reply = { 0 };
	int r = shm_handle_exchange(shm, &request, shm->uffd, &reply, NULL);

	if (r)
		return r;
	shm->deaths = reply.deaths;
	r = shm_handle_start_receiver(shm);
	/* Just closing the socket would count as a death. */
	if (r)
		shm_handle_exchange(shm, &(struct shm_request){ .op = SHM_OP_DETACH }, -1, &reply,
				    NULL);
	return r;
}

static int open_segment(struct cfs_shm *shm, const char *path, bool is_writable)
{
	int r = -ECONNRESET;

	shm->is_writable = is_writable;
	/* The last two flags are for a path that turns out to be a FIFO or a terminal. */
	shm->file = open(path,
			 (is_writable ? O_RDWR : O_RDONLY) | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	if (shm->file < 0)
		return -errno;
	/* An agent that is just ending with its last process drops a new connection. */
	for (int i = 0; i < CONNECT_TRIES && r == -ECONNRESET; i++)
		r = connect_agent(shm);
	r = r ?: map_memory(shm, is_writable ? PROT_READ | PROT_WRITE : PROT_READ);
	return r ?: attach(shm);
}

int cfs_shm_open(const char *path, unsigned flags, struct cfs_shm **ret_shm)
{
	struct cfs_shm *shm;
	int cancel_state, r = flags & ~CFS_SHM_RDONLY ? -EINVAL : handle_new(&shm);

	if (r)
		return r;
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	r = open_segment(shm, path, !(flags & CFS_SHM_RDONLY));
	if (r)
		handle_free(shm);
	else
		*ret_shm = shm;
	pthread_setcancelstate(cancel_state, NULL);
	return r;
}

int cfs_shm_close(struct cfs_shm *shm)
{
	int cancel_state, r = 0;

	if (!shm)
		return 0;
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	if (!shm->is_inherited) {
		/* The agent is about to stop tracking this mapping. */
		mprotect(shm->data, mapped_len(shm), PROT_NONE);
		r = shm_handle_call(shm, (struct shm_request){ .op = SHM_OP_DETACH }).status;
		pthread_join(shm->receiver, NULL);
	}
	handle_free(shm);
	pthread_setcancelstate(cancel_state, NULL);
	return r;
}

void *cfs_shm_data(const struct cfs_shm *shm)
{
	return shm->data;
}

size_t cfs_shm_size(const struct cfs_shm *shm)
{
	return shm->size;
}
