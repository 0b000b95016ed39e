/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/taken.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#include "common/cleanup.h"
#include "migrate/net/forward/steps.h"
#include "migrate/net/inet_sockets.h"
#include "common/net/netns.h"

struct taken_port {
	struct inet_key key;
	int fd;
	ino_t inode;
	bool is_listed;
	UT_hash_handle hh;
};

/*
 * A TCP socket that does not listen gets no packets. network.c's rule skips a transparent one.
 * The members of a multicast group share a UDP port.
 */
static int hold(int ns, const struct inet_key *key)
{
	int family = inet_end_family(&key->local);
	_cleanup_close_ int fd =
		netns_socket(ns, family, key->protocol == IPPROTO_TCP ? SOCK_STREAM : SOCK_DGRAM,
			     0);
	union inet_sockaddr sa;

	if (fd < 0 || inet_option_set(fd, IPPROTO_IP, IP_TRANSPARENT, 1) ||
	    inet_option_set(fd, SOL_SOCKET, SO_REUSEADDR, key->protocol == IPPROTO_UDP) ||
	    (family == AF_INET6 && inet_option_set(fd, IPPROTO_IPV6, IPV6_V6ONLY, !key->is_dual)) ||
	    bind(fd, &sa.any, inet_end_sockaddr(&key->local, family, &sa)))
		return -1;
	return TAKE_FD(fd);
}

static struct taken_port *find(struct taken_port *ports, const struct inet_key *key)
{
	struct taken_port *p;

	HASH_FIND(hh, ports, key, sizeof(*key), p);
	return p;
}

static struct taken_port *add(struct taken_port **ports, int ns, const struct inet_key *key)
{
	_cleanup_close_ int fd = hold(ns, key);
	struct stat st;
	struct taken_port *p = fstat(fd, &st) ? NULL : calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->key = *key;
	p->inode = st.st_ino;
	p->fd = TAKE_FD(fd);
	HASH_ADD(hh, *ports, key, sizeof(p->key), p);
	return p;
}

void taken_update(struct taken_port **ports, int ns, const struct wire_blob *list)
{
	struct taken_port *p, *next;
	enum socket_use use;
	struct inet_key key;

	for (struct wire_reader r = wire_reader_of(list); socket_entry_get(&r, &key, &use);)
		if ((p = find(*ports, &key)) || (p = add(ports, ns, &key)))
			p->is_listed = true;
	HASH_ITER(hh, *ports, p, next) {
		if (p->is_listed) {
			p->is_listed = false;
			continue;
		}
		HASH_DEL(*ports, p);
		close(p->fd);
		free(p);
	}
}

bool taken_has(struct taken_port *ports, const struct inet_entry *entry)
{
	const struct taken_port *p = find(ports, &entry->key);

	return p && p->inode == entry->inode;
}
