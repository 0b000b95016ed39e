/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * No call of libquorum has a timeout, and a corosync that hangs sends no notification. So the
 * thread asks again and again, and an answer expires. Nobody ever waits for the thread.
 */
#include "cfsd/corosync.h"

#include <errno.h>

#ifdef HAVE_COROSYNC
#include <corosync/quorum.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "common/clock.h"

/* An answer expires before other members can exclude this one: by default they wait 3 s. */
enum { ASK_MS = 200, ANSWER_LIFE_MS = 2000, FIRST_LOOK_MS = 5, STATE_BITS = 8 };

struct watch {
	_Atomic uint64_t answer; /* the time at which it expires, then STATE_BITS of state */
};

static void publish(struct watch *w, enum site_quorum state, uint64_t asked_ms)
{
	w->answer = (asked_ms + ANSWER_LIFE_MS) << STATE_BITS | state;
}

static enum site_quorum get_state(void *ctx)
{
	uint64_t answer = ((struct watch *)ctx)->answer;

	if (monotonic_ms() >= answer >> STATE_BITS)
		return SITE_QUORUM_SILENT;
	return (enum site_quorum)(answer & ((1u << STATE_BITS) - 1));
}

static enum site_quorum state_of(uint32_t type, int quorate)
{
	/* Without a provider, corosync calls every partition quorate. */
	if (type != QUORUM_SET)
		return SITE_QUORUM_NO_PROVIDER;
	return quorate ? SITE_QUORUM_QUORATE : SITE_QUORUM_INQUORATE;
}

/* Returns when the connection has ended. No events are subscribed, so only that wakes poll(). */
static void follow(struct watch *w, quorum_handle_t handle, uint32_t type)
{
	struct pollfd connection = { .events = POLLIN };

	if (quorum_fd_get(handle, &connection.fd) != CS_OK)
		return;
	do {
		uint64_t asked_ms = monotonic_ms();
		int quorate = 0;
		cs_error_t err = quorum_getquorate(handle, &quorate);

		if (err == CS_OK)
			publish(w, state_of(type, quorate), asked_ms);
		else if (err != CS_ERR_TRY_AGAIN)
			return;
	} while (poll(&connection, 1, ASK_MS) <= 0);
}

static void *watch_thread(void *w)
{
	sigset_t all;

	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, NULL);
	/* Load must not look like a corosync that hangs. A refusal costs a failover at worst. */
	pthread_setschedparam(pthread_self(), SCHED_RR,
			      &(struct sched_param){ .sched_priority = 1 });
	for (;;) {
		quorum_handle_t handle;
		uint32_t type;
		bool connected = quorum_initialize(&handle, NULL, &type) == CS_OK;

		if (connected)
			follow(w, handle, type);
		publish(w, SITE_QUORUM_ABSENT, monotonic_ms());
		/* A handle does not survive a restart of corosync. */
		if (connected)
			quorum_finalize(handle);
		poll(NULL, 0, ASK_MS);
	}
	return NULL;
}

int corosync_watch(struct site_quorum_source *ret_source)
{
	struct watch *w = calloc(1, sizeof(*w));
	pthread_t thread;
	int r = w ? -pthread_create(&thread, NULL, watch_thread, w) : -ENOMEM;

	if (r) {
		free(w);
		return r;
	}
	pthread_detach(thread);
	for (int ms = 0; !w->answer && ms < ANSWER_LIFE_MS; ms += FIRST_LOOK_MS)
		poll(NULL, 0, FIRST_LOOK_MS);
	*ret_source = (struct site_quorum_source){ get_state, w };
	return 0;
}
#else
int corosync_watch(struct site_quorum_source *ret_source)
{
	(void)ret_source;
	return -ENOSYS;
}
#endif
