/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/lib/handle.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/unix.h"

struct pending_call {
	struct shm_request request;
	struct shm_reply reply;
	bool is_done;
	pthread_cond_t done;
	struct pending_call *prev, *next;
};

/* If the agent has gone, the next receive reports that. */
static void send_request(const struct cfs_shm *shm, const struct shm_request *request, int fd)
{
	int r;

	do
		r = unix_send_fds(shm->socket, request, sizeof(*request), &fd, fd >= 0);
	while (r == -EINTR);
	if (r < 0)
		shutdown(shm->socket, SHUT_RDWR);
}

/* The kernel reports ECONNRESET once, before the packets that are still to be read. */
static bool receive_reply(const struct cfs_shm *shm, struct shm_reply *ret_reply, int *ret_fd)
{
	ssize_t len;

	do
		len = unix_recv_fds(shm->socket, ret_reply, sizeof(*ret_reply), 0, ret_fd,
				    ret_fd != NULL);
	while (len == -EINTR || len == -ECONNRESET);
	return len == sizeof(*ret_reply);
}

int shm_handle_exchange(struct cfs_shm *shm, const struct shm_request *request, int fd,
			struct shm_reply *ret_reply, int *ret_fd)
{
	send_request(shm, request, fd);
	return receive_reply(shm, ret_reply, ret_fd) ? ret_reply->status : -ECONNRESET;
}

static void finish_call(struct cfs_shm *shm, struct pending_call *call)
{
	DL_DELETE(shm->calls, call);
	call->is_done = true;
	pthread_cond_signal(&call->done);
}

/* False: that was the last reply. */
static bool deliver(struct cfs_shm *shm, const struct shm_reply *reply)
{
	LOCK_SCOPE(&shm->lock);
	struct pending_call *call;

	DL_SEARCH_SCALAR(shm->calls, call, request.tag, reply->tag);
	if (!call)
		return true;
	call->reply = *reply;
	finish_call(shm, call);
	return call->request.op != SHM_OP_DETACH;
}

static void lose_segment(struct cfs_shm *shm)
{
	int seals = fcntl(shm->memfd, F_GET_SEALS);
	LOCK_SCOPE(&shm->lock);

	/* Seals identify the memfd: the program may have closed it and reused its number. */
	if (seals < 0 || (seals & SHM_MEMFD_SEALS) != SHM_MEMFD_SEALS ||
	    ftruncate(shm->memfd, 0) < 0)
		abort();
	/* This wakes the threads that wait for a page. */
	close(TAKE_FD(shm->uffd));
	/* A fenced node can use the file again only after all its processes have closed it. */
	close(TAKE_FD(shm->file));
	shm->is_lost = true;
	while (shm->calls)
		finish_call(shm, shm->calls);
}

static void *run_receiver(void *shm)
{
	struct shm_reply reply;

	while (receive_reply(shm, &reply, NULL))
		if (!deliver(shm, &reply))
			return NULL;
	lose_segment(shm);
	return NULL;
}

int shm_handle_start_receiver(struct cfs_shm *shm)
{
	sigset_t all, old;
	int r;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	r = pthread_create(&shm->receiver, NULL, run_receiver, shm);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	return -r;
}

static bool add_call(struct cfs_shm *shm, struct pending_call *call)
{
	LOCK_SCOPE(&shm->lock);

	if (shm->is_lost)
		return false;
	call->request.tag = ++shm->last_tag;
	DL_APPEND(shm->calls, call);
	return true;
}

static void await_call(struct cfs_shm *shm, struct pending_call *call)
{
	LOCK_SCOPE(&shm->lock);

	while (!call->is_done)
		pthread_cond_wait(&call->done, &shm->lock);
}

struct shm_reply shm_handle_call(struct cfs_shm *shm, struct shm_request request)
{
	struct pending_call call = { .request = request,
				     .reply.status = -ECONNRESET,
				     .done = PTHREAD_COND_INITIALIZER };
	int cancel_state;

	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	if (add_call(shm, &call)) {
		send_request(shm, &call.request, -1);
		await_call(shm, &call);
	}
	pthread_cond_destroy(&call.done);
	pthread_setcancelstate(cancel_state, NULL);
	return call.reply;
}
