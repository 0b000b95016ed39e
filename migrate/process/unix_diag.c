/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/unix_diag.h"

#include <errno.h>
#include <inttypes.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <linux/unix_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/net/netns.h"
#include "common/net/rtnl.h"
#include "common/text_file.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

#ifndef SIOCUNIXFILE
#define SIOCUNIXFILE (SIOCPROTOPRIVATE + 0) /* of <linux/un.h>, which clashes with <sys/un.h> */
#endif

enum { BOTH_DIRECTIONS = 3 };

struct listing {
	struct unix_socks *socks;
	int err;
};

static void take_attribute(struct unix_sock *s, const struct rtattr *a)
{
	struct unix_diag_rqlen queue;

	if (a->rta_type == UNIX_DIAG_NAME) {
		s->named = true;
	} else if (a->rta_type == UNIX_DIAG_PEER && RTA_PAYLOAD(a) >= sizeof(s->peer)) {
		memcpy(&s->peer, a + 1, sizeof(s->peer));
	} else if (a->rta_type == UNIX_DIAG_SHUTDOWN && RTA_PAYLOAD(a) >= 1) {
		s->shut_down = *(const uint8_t *)(a + 1) == BOTH_DIRECTIONS;
	} else if (a->rta_type == UNIX_DIAG_RQLEN && RTA_PAYLOAD(a) >= sizeof(queue)) {
		memcpy(&queue, a + 1, sizeof(queue));
		s->waiting = queue.udiag_rqueue;
		s->backlog = queue.udiag_wqueue;
	}
}

static void add(void *ctx, const struct nlmsghdr *h)
{
	struct listing *l = ctx;
	struct unix_diag_msg *m = mnl_nlmsg_get_payload(h);
	long left = (long)(h->nlmsg_len - NLMSG_LENGTH(sizeof(*m)));
	struct unix_sock s = {
		.ino = m->udiag_ino,
		.type = m->udiag_type,
		.listens = m->udiag_state == TCP_LISTEN,
		.connected = m->udiag_state == TCP_ESTABLISHED,
	};

	for (struct rtattr *a = (struct rtattr *)(m + 1); RTA_OK(a, left); a = RTA_NEXT(a, left))
		take_attribute(&s, a);
	if (ARRAY_ADD(l->socks->v, l->socks->nr, s))
		l->err = -ENOMEM;
}

/* INO 0: all sockets. */
static int query(struct unix_socks *u, int ns, uint32_t ino)
{
	const struct unix_diag_req req = {
		.sdiag_family = AF_UNIX,
		.udiag_states = ~0U,
		.udiag_ino = ino,
		.udiag_show = UDIAG_SHOW_PEER | UDIAG_SHOW_NAME | UDIAG_SHOW_RQLEN,
		.udiag_cookie = { ~0U, ~0U },
	};
	_cleanup_rtnl_ struct rtnl *diag = NULL;
	struct listing l = { .socks = u };
	struct nlmsghdr *h;
	int r = rtnl_new_for(ns, NETLINK_SOCK_DIAG, &diag);

	if (r)
		return r;
	h = rtnl_begin(diag, SOCK_DIAG_BY_FAMILY, ino ? 0 : NLM_F_DUMP);
	memcpy(mnl_nlmsg_put_extra_header(h, sizeof(req)), &req, sizeof(req));
	return rtnl_send(diag, add, &l) ?: l.err;
}

static int by_ino(const void *a, const void *b)
{
	const struct unix_sock *x = a, *y = b;

	return (x->ino > y->ino) - (x->ino < y->ino);
}

int unix_socks_read(struct unix_socks *u, pid_t pid)
{
	int r = query(u, NETNS_HERE, 0);

	if (!r && netns_is_other(pid)) {
		_cleanup_close_ int ns = netns_of(pid);

		r = query(u, ns, 0);
	}
	if (u->nr)
		qsort(u->v, u->nr, sizeof(*u->v), by_ino);
	return r;
}

const struct unix_sock *unix_socks_find(const struct unix_socks *u, uint64_t ino)
{
	const struct unix_sock key = { .ino = (uint32_t)ino };

	return u->nr ? bsearch(&key, u->v, u->nr, sizeof(*u->v), by_ino) : NULL;
}

void unix_socks_release(struct unix_socks *u)
{
	free(u->v);
	*u = (struct unix_socks){ 0 };
}

int unix_sock_read(uint64_t ino, struct unix_sock *ret_sock)
{
	struct unix_socks u = { 0 };
	int r = query(&u, NETNS_HERE, (uint32_t)ino);

	if (!r && !u.nr)
		r = -ENOENT;
	if (!r)
		*ret_sock = u.v[0];
	unix_socks_release(&u);
	return r;
}

int unix_sock_open_file(int sock)
{
	int fd = ioctl(sock, SIOCUNIXFILE);

	return fd < 0 ? -errno : fd;
}

bool unix_server_parse(const char *line, struct unix_server *ret_server)
{
	char flags[16], type[8], inode[24];
	struct unix_server server = { 0 };

	/* Only listeners have flags. Type 2 is for datagrams. */
	if (sscanf(line, "%*s %*s %*s %15s %7s %*s %23s %111[^\n]", flags, type, inode,
		   server.name) != 4 ||
	    (!strchr(flags, '1') && !strchr(type, '2')))
		return false;
	server.ino = strtoull(inode, NULL, 10);
	*ret_server = server;
	return true;
}

bool unix_server_find(const struct unix_server *server, const struct tree *tree,
		      struct held *ret_fd)
{
	char wanted[48], link[48];

	snprintf(wanted, sizeof(wanted), "socket:[%" PRIu64 "]", server->ino);
	for (size_t i = 0; i < tree->nr; i++) {
		const pid_t pid = tree->procs[i].pid;
		_cleanup_dir_ DIR *dir = opendir(PROC_PATH("%d/fd", pid));

		DIR_FOREACH_NUMBER(dir, fd) {
			if (text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link,
						sizeof(link)) &&
			    !strcmp(link, wanted)) {
				*ret_fd = (struct held){ .pid = pid, .fd = fd };
				return true;
			}
		}
	}
	return false;
}
