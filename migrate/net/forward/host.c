/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/host.h"

#include <errno.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/net/netns.h"
#include "migrate/net/inet_sockets.h"
#include "migrate/process/tell_user.h"

#define FOREACH_ADDRESS(host, a) \
	for (const struct host_address *a = (host)->detours->addresses.v; \
	     (a) < (host)->detours->addresses.v + (host)->detours->addresses.nr; (a)++)

static bool is_hosts(const struct host *host, const struct inet_end *end)
{
	return network_find_host(&host->detours->addresses, end);
}

static struct inet_key key_at(const struct inet_end *address, const struct inet_key *socket)
{
	struct inet_key key = { .local = *address, .protocol = socket->protocol };

	key.local.port = socket->local.port;
	return key;
}

/* ---- multicast ---- */

static bool has_route(const struct inet_end *group)
{
	_cleanup_close_ int probe = netns_socket(NETNS_HERE, AF_INET, SOCK_DGRAM, 0);
	union inet_sockaddr sa;

	return !connect(probe, &sa.any, inet_end_sockaddr(group, AF_INET, &sa));
}

/* The job has one link for all of the gateway's, so its own choice means nothing here. 0: any. */
static int link_for(const struct host *host, const struct inet_end *group)
{
	if (inet_end_family(group) == AF_INET && has_route(group))
		return 0;
	FOREACH_ADDRESS(host, a)
	if (inet_end_family(&a->end) == inet_end_family(group))
		return a->link;
	return host->detours->addresses.nr ? host->detours->addresses.v[0].link : 0;
}

static int open_member(const struct host *host, const struct inet_key *key)
{
	const int family = inet_end_family(&key->local);
	const struct socket_owner own = socket_owner_set(host->detours->owner);
	_cleanup_close_ int fd = netns_socket(NETNS_HERE, family, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	struct group_req join = { .gr_interface = (uint32_t)link_for(host, &key->local) };
	union inet_sockaddr sa;
	const socklen_t len = inet_end_sockaddr(&key->local, family, &sa);

	socket_owner_set(own);
	if (fd < 0)
		return fd;
	if (family == AF_INET6)
		sa.v6.sin6_scope_id = join.gr_interface;
	memcpy(&join.gr_group, &sa, len);
	if (shadow_adopt_udp(fd) || inet_option_set(fd, SOL_SOCKET, SO_REUSEADDR, 1) ||
	    bind(fd, &sa.any, len) ||
	    setsockopt(fd, family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6, MCAST_JOIN_GROUP, &join,
		       sizeof(join)))
		return -errno;
	return TAKE_FD(fd);
}

/* ---- ports ---- */

static int open_port(const struct host *host, const struct inet_key *key)
{
	const struct socket_owner owner = host->detours->owner;

	if (owner.uid &&
	    key->local.port < network_setting("ip_unprivileged_port_start", IPPORT_RESERVED))
		return -EACCES;
	return inet_end_is_multicast(&key->local) ? open_member(host, key) :
						    shadow_open(key, SHADOW_PORT, owner);
}

/* The job gets the port KEY of this node, or keeps it. 0 or -errno. */
static int take_port(struct host *host, const struct inet_key *key)
{
	int fd;

	if (detours_keep(host->detours, key))
		return 0;
	fd = open_port(host, key);
	return fd < 0 ? fd : detours_add_port(host->detours, key, fd);
}

static void take_port_or_warn(struct host *host, const struct inet_key *key)
{
	const int r = take_port(host, key);

	if (!r || host->told_port)
		return;
	host->told_port = true;
	tell_user("forward", tell_user_of_job(host->init),
		  "only the job's own processes reach its socket %s, because the node where it "
		  "runs cannot give it that port (%s): use another port, or move the job home",
		  INET_KEY_TEXT(key), strerror(-r));
}

static bool is_new_listener(const struct host *host, const struct inet_entry *e)
{
	return e->key.protocol == IPPROTO_TCP && e->state == TCP_LISTEN &&
	       inet_end_is_wildcard(&e->key.local) &&
	       !port_set_has(&host->brought, e->key.local.port);
}

/* As in the kernel, a socket gets every group that any other socket has joined. */
static void join_groups(struct host *host, const struct inet_key *socket)
{
	if (!host->has_groups)
		inet_groups_read(&host->groups, host->init);
	host->has_groups = true;
	for (const struct inet_group *g = host->groups.v; g < host->groups.v + host->groups.nr;
	     g++) {
		const struct inet_key key = key_at(&g->address, socket);

		if (!inet_group_is_automatic(&g->address) && inet_key_covers(socket, &key))
			take_port_or_warn(host, &key);
	}
}

void host_begin_list(struct host *host)
{
	host->has_groups = false;
}

bool host_keep(struct host *host, const struct inet_entry *e)
{
	const struct inet_key port = inet_key_port(&e->key);

	if (port.protocol == IPPROTO_UDP)
		join_groups(host, &port);
	if (is_hosts(host, &port.local)) {
		if (port.protocol == IPPROTO_UDP || e->state == TCP_LISTEN)
			take_port_or_warn(host, &port);
		detours_keep(host->detours, &port);
		detours_keep(host->detours, &e->key);
		return true;
	}
	/* Its program may publish the host name. The gateway has the port in any case. */
	FOREACH_ADDRESS(host, a)
	{
		const struct inet_key key = key_at(&a->end, &port);

		if (is_new_listener(host, e) && inet_key_covers(&port, &key))
			take_port(host, &key);
	}
	return inet_end_is_multicast(&port.local);
}

bool host_holds(const struct host *host, const struct inet_key *socket)
{
	FOREACH_ADDRESS(host, a)
	{
		const struct inet_key key = key_at(&a->end, socket);

		if (inet_key_covers(socket, &key) && detours_was_used(host->detours, &key))
			return true;
	}
	return is_hosts(host, &socket->local);
}

bool host_is_member(const struct host *host, const struct inet_key *socket)
{
	for (size_t i = 0; i < host->groups.nr; i++) {
		const struct inet_key key = key_at(&host->groups.v[i].address, socket);

		if (detours_have(host->detours, &key))
			return true;
	}
	return false;
}

/* ---- packets ---- */

struct search {
	const struct host *host;
	const struct inet_key *wanted;
	bool is_found;
};

static void find_listener(void *ctx, const struct inet_entry *e)
{
	struct search *s = ctx;

	s->is_found |= is_new_listener(s->host, e) && inet_key_covers(&e->key, s->wanted);
}

/* The job connects to its host. That means its own listener, unless the node has the port. */
static bool reaches_job(struct host *host, const struct inet_packet *syn)
{
	const struct inet_key key = { .local = syn->to, .protocol = IPPROTO_TCP };
	struct search s = { host, &key, false };

	inet_diag_each_on_port(host->diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), syn->to.port,
			       find_listener, &s);
	if (!s.is_found || (take_port(host, &key) && !port_set_has(host->ephemeral, syn->to.port)))
		return false;
	detours_use(host->detours, &key);
	inet_raw_send(host->detours->to_job, syn);
	return true;
}

static void drop(struct host *host, const struct inet_packet *p)
{
	const struct inet_key key = { p->from, p->to, .protocol = p->protocol };

	if (!host->told_packet)
		tell_user("forward", tell_user_of_job(host->init),
			  "the packets of %s cannot be delivered away from home: move the job home",
			  INET_KEY_TEXT(&key));
	host->told_packet = true;
}

bool host_send(struct host *host, const struct inet_packet *p)
{
	const struct inet_key port = { .local = p->from, .protocol = p->protocol };
	const bool is_syn = inet_packet_is_syn(p);

	if (is_syn && is_hosts(host, &p->to) && reaches_job(host, p))
		return true;
	if (inet_end_is_multicast(&p->to)) {
		if (!detours_force(host->detours, p, link_for(host, &p->to)))
			drop(host, p);
		return true;
	}
	/* Loopback is the gateway's, which cannot send from the host's address. */
	if (inet_end_is_link_local(&p->to) ||
	    (is_hosts(host, &p->from) && inet_end_is_loopback(&p->to))) {
		drop(host, p);
		return true;
	}
	if (!is_hosts(host, &p->from))
		return false;
	if (p->protocol == IPPROTO_UDP)
		take_port(host, &port);
	if ((is_syn || !detours_send_from_port(host->detours, p)) &&
	    !detours_force(host->detours, p, 0) && (is_syn || p->protocol == IPPROTO_UDP))
		drop(host, p);
	return true;
}
