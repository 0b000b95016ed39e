/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/guard.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "common/unix.h"

/* The first byte of a packet. */
enum { QUEUED = 'u', FINISHED = 'd', FAILED = 'f' };
#define QUEUE_BYTES (64 << 20) /* a packet takes less than 1 KiB */

int guard_pair(struct guard_queue *ret)
{
	int pair[2], size = QUEUE_BYTES;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
		return -errno;
	setsockopt(pair[0], SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	*ret = (struct guard_queue){ .sender = pair[0], .receiver = pair[1] };
	return 0;
}

int guard_add(struct guard_queue *g, int uffd)
{
	int r = unix_send_fds(g->sender, &(char){ QUEUED }, 1, &uffd, 1);

	g->nr_queued += !r;
	return r;
}

void guard_drop(struct guard_queue *g, size_t nr)
{
	char kind;

	for (; nr && recv(g->receiver, &kind, 1, 0) > 0; nr--)
		g->nr_queued--;
}

static void send_text(const struct guard_queue *g, char kind, const char *text)
{
	char packet[GUARD_REASON_MAX];

	snprintf(packet, sizeof(packet), "%c%s", kind, text);
	send(g->sender, packet, strlen(packet), MSG_NOSIGNAL);
}

void guard_finish(struct guard_queue *g)
{
	send_text(g, FINISHED, "");
	guard_drop(g, g->nr_queued);
}

void guard_fail(struct guard_queue *g, const char *reason)
{
	send_text(g, FAILED, reason);
}

bool guard_has_finished(int receiver)
{
	char kind;

	return recv(receiver, &kind, 1, MSG_PEEK) == 1 && kind == FINISHED;
}

void guard_take_reason(int receiver, char ret_reason[GUARD_REASON_MAX])
{
	char packet[GUARD_REASON_MAX];
	ssize_t len;

	snprintf(ret_reason, GUARD_REASON_MAX, "cfs-pages was killed");
	while ((len = recv(receiver, packet, sizeof(packet), 0)) > 0)
		if (packet[0] == FAILED)
			snprintf(ret_reason, GUARD_REASON_MAX, "%.*s", (int)len - 1, packet + 1);
}
