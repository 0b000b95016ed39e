/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries the user and group that SCM_CREDENTIALS shows. Without this, a receiver would take the
 * relay for the sender, and so could give a client the rights of the server's user.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "migrate/unix/privilege.h"
#include "migrate/unix/relay.h"

static bool is_worth_asking(const struct relay_end *e, const struct channel *c)
{
	/* Only root's home end can send in another name. */
	if (!e->is_home)
		return c->spec.kind == CHANNEL_SOCKET && !e->user.uid;
	/* The option would change a shared socket, and bind any other kind that has no name. */
	return channel_is_connection(c) && (c->spec.type == SOCK_STREAM || c->spec.listener);
}

void senders_ask(const struct relay_end *e, const struct channel *c, int sock)
{
	if (is_worth_asking(e, c))
		setsockopt(sock, SOL_SOCKET, SO_PASSCRED, &(int){ 1 }, sizeof(int));
}

void senders_stop_asking(const struct channel *c, int sock)
{
	if (channel_is_connection(c))
		setsockopt(sock, SOL_SOCKET, SO_PASSCRED, &(int){ 0 }, sizeof(int));
}

struct sender sender_of(const struct relay_end *e, const struct channel *c, struct msghdr *msg)
{
	const struct rights *usual = e->is_home ? &c->spec.peer : &e->user;
	struct ucred cred = { 0 };

	for (struct cmsghdr *h = CMSG_FIRSTHDR(msg); h; h = CMSG_NXTHDR(msg, h))
		if (h->cmsg_level == SOL_SOCKET && h->cmsg_type == SCM_CREDENTIALS)
			memcpy(&cred, CMSG_DATA(h), sizeof(cred));
	/* Data that was sent before the option was set has no sender. */
	return cred.pid ? (struct sender){ cred.uid, cred.gid } :
			  (struct sender){ usual->uid, usual->gid };
}

static void add_sender(struct msghdr *msg, struct sender from)
{
	const struct ucred cred = { getpid(), from.uid, from.gid };
	const struct cmsghdr head = { .cmsg_len = CMSG_LEN(sizeof(cred)),
				      .cmsg_level = SOL_SOCKET,
				      .cmsg_type = SCM_CREDENTIALS };
	uint8_t *at = (uint8_t *)msg->msg_control + msg->msg_controllen;

	memcpy(at, &head, sizeof(head));
	memcpy(at + CMSG_LEN(0), &cred, sizeof(cred));
	msg->msg_controllen += CMSG_SPACE(sizeof(cred));
}

ssize_t sender_send(const struct relay_end *e, int sock, struct msghdr *msg, struct sender from)
{
	bool is_other = from.uid != e->user.uid || from.gid != e->user.gid;
	bool raises = is_other && e->user.uid && !e->is_home;
	ssize_t n;

	if (raises)
		privilege_raise();
	if (raises || (is_other && !e->user.uid))
		add_sender(msg, from);
	n = sendmsg(sock, msg, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (n < 0)
		n = -errno;
	if (raises)
		privilege_drop(e);
	return n;
}
