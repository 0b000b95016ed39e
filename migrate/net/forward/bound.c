/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/bound.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <uthash.h>

#include "common/cleanup.h"
#include "common/net/netns.h"
#include "migrate/net/inet_sockets.h"

/* A move would take our descriptor of a socket for another user of it, so each is read only once.
 */
struct seen_socket {
	struct inet_entry entry; /* its inode, and its key if it is only bound */
	bool is_read; /* false also while a TCP socket has no port */
	bool is_open; /* the current search has come across it */
	UT_hash_handle hh;
};

struct trial {
	ino_t inode;
	bool is_listed;
};

static void note_trial(void *ctx, const struct inet_entry *e)
{
	struct trial *trial = ctx;

	trial->is_listed |= e->inode == trial->inode;
}

bool bound_are_listed(void)
{
	const struct sockaddr_in any = { .sin_family = AF_INET };
	_cleanup_close_ int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	_cleanup_close_ int diag = inet_diag_open(NETNS_HERE);
	struct trial trial = { 0 };
	struct stat st;

	if (fd < 0 || fstat(fd, &st) || bind(fd, (const struct sockaddr *)&any, sizeof(any)))
		return false;
	trial.inode = st.st_ino;
	inet_diag_each(diag, IPPROTO_TCP, INET_STATE_BOUND, note_trial, &trial);
	return trial.is_listed;
}

/* NULL: out of memory. */
static struct seen_socket *enter(struct seen_socket **seen, uint32_t inode)
{
	struct seen_socket *s;

	HASH_FIND(hh, *seen, &inode, sizeof(inode), s);
	if (s)
		return s;
	s = calloc(1, sizeof(*s));
	if (!s)
		return NULL;
	s->entry.inode = inode;
	HASH_ADD(hh, *seen, entry.inode, sizeof(inode), s);
	return s;
}

void bound_note_listed(struct seen_socket **seen, const struct inet_entry *entry)
{
	struct seen_socket *s = enter(seen, entry->inode);

	if (!s)
		return;
	s->is_read = true;
	s->entry.key = (struct inet_key){ 0 };
}

static void read_socket(struct seen_socket *s, struct inet_socket *socket)
{
	_cleanup_close_ int fd = inet_socket_open(socket);
	const bool has_port = fd >= 0 && inet_socket_read(fd, socket);
	const bool is_tcp = socket->key.protocol == IPPROTO_TCP;

	s->is_read = fd >= 0 && (has_port || !is_tcp);
	if (!has_port || !is_tcp || socket->state != TCP_CLOSE)
		return;
	s->entry.key = socket->key;
	s->entry.state = TCP_CLOSE;
}

static int note_open(void *seen, struct inet_socket *socket)
{
	struct seen_socket *s = enter(seen, socket->inode);

	if (!s)
		return -ENOMEM;
	s->is_open = true;
	if (!s->is_read)
		read_socket(s, socket);
	return 0;
}

int bound_each(struct seen_socket **seen, pid_t root, inet_entry_fn fn, void *ctx)
{
	const int r = inet_sockets_walk(root, note_open, seen);
	struct seen_socket *s, *next;

	HASH_ITER(hh, *seen, s, next) {
		if (!s->is_open) {
			HASH_DEL(*seen, s);
			free(s);
			continue;
		}
		s->is_open = false;
		if (s->entry.key.local.port)
			fn(ctx, &s->entry);
	}
	return r == -ESRCH || r == -ENOENT ? 0 : r; /* The job has ended. */
}
