/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/dhcp_server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/net/netns.h"
#include "common/proc.h"
#include "migrate/vm/dhcp.h"
#include "migrate/vm/router.h"

struct dhcp_server {
	uv_poll_t poll;
	int sock;
	struct dhcp_lease lease;
};

/* The job's own file bypasses a resolver on the node's loopback address. It may be a link. */
static FILE *open_resolv_conf(pid_t job)
{
	struct open_how how = { .flags = O_RDONLY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT };
	_cleanup_close_ int root = -1;
	int fd;

	root = open(PROC_PATH("%d/root", job), O_PATH | O_CLOEXEC);
	fd = (int)syscall(SYS_openat2, root, "/etc/resolv.conf", &how, sizeof(how));
	return fd < 0 ? NULL : fdopen(fd, "r");
}

static void read_resolvers(pid_t job, struct dhcp_lease *lease)
{
	FILE *f = open_resolv_conf(job);
	char line[256], word[64];

	while (f && lease->nr_resolvers < DHCP_RESOLVERS_MAX && fgets(line, sizeof(line), f)) {
		uint8_t *address = lease->resolvers[lease->nr_resolvers];

		if (sscanf(line, "nameserver %63s", word) == 1 &&
		    inet_pton(AF_INET, word, address) == 1 && address[0] != IN_LOOPBACKNET)
			lease->nr_resolvers++;
	}
	if (f)
		fclose(f);
}

static void note_router(void *ctx, const struct rtnl_route *route)
{
	struct dhcp_lease *lease = ctx;

	if (!route->to.prefix && route->via.family == AF_INET && !lease->router.family)
		lease->router = route->via;
}

static int read_network(const struct job_link *link, struct dhcp_lease *lease)
{
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	struct rtnl_link tap = { 0 };
	int r = rtnl_new(link->ns, &rtnl) ?: rtnl_link_by_name(rtnl, ROUTER_TAP, &tap);

	lease->mtu = (uint16_t)tap.mtu;
	ip_parse(ROUTER_IP4, &lease->server);
	return r ?: rtnl_each_route(rtnl, note_router, lease);
}

static int open_socket(int ns)
{
	const struct sockaddr_in at = { .sin_family = AF_INET,
					.sin_port = htons(DHCP_SERVER_PORT) };
	_cleanup_close_ int sock = netns_socket(ns, AF_INET, SOCK_DGRAM, 0);
	const int on = 1;

	if (sock < 0)
		return sock;
	if (setsockopt(sock, SOL_SOCKET, SO_BINDTODEVICE, ROUTER_TAP, sizeof(ROUTER_TAP)) ||
	    setsockopt(sock, SOL_SOCKET, SO_BROADCAST, &on, sizeof(on)) ||
	    bind(sock, (const struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return TAKE_FD(sock);
}

static void readable(uv_poll_t *poll, int status, int events)
{
	const struct sockaddr_in to = { .sin_family = AF_INET,
					.sin_port = htons(DHCP_CLIENT_PORT),
					.sin_addr = { INADDR_BROADCAST } };
	const struct dhcp_server *s = poll->data;
	uint8_t request[1500], reply[DHCP_REPLY_LEN];
	const ssize_t n = recv(s->sock, request, sizeof(request), 0);

	(void)status;
	(void)events;
	if (n > 0 && dhcp_answer(&s->lease, request, (size_t)n, reply))
		sendto(s->sock, reply, sizeof(reply), 0, (const struct sockaddr *)&to, sizeof(to));
}

int dhcp_server_new(uv_loop_t *loop, const struct job_link *link, pid_t job,
		    struct dhcp_server **ret_server)
{
	const struct ip *address = &link->ips.v[link->ips.v[0].family == AF_INET ? 0 : 1];
	_cleanup_free_ struct dhcp_server *s = calloc(1, sizeof(*s));
	_cleanup_close_ int sock = -1;
	int r;

	if (!s)
		return -ENOMEM;
	if (address->family != AF_INET)
		return 0;
	s->lease.address = *address;
	read_resolvers(job, &s->lease);
	sock = read_network(link, &s->lease) ?: open_socket(link->ns);
	r = sock < 0 ? sock : uv_poll_init(loop, &s->poll, sock);
	if (r)
		return r;
	s->sock = TAKE_FD(sock);
	s->poll.data = s;
	uv_poll_start(&s->poll, UV_READABLE, readable);
	*ret_server = TAKE_PTR(s);
	return 0;
}

static void poll_closed(uv_handle_t *poll)
{
	struct dhcp_server *s = poll->data;

	close(s->sock);
	free(s);
}

void dhcp_server_free(struct dhcp_server *s)
{
	if (s)
		uv_close((uv_handle_t *)&s->poll, poll_closed);
}
