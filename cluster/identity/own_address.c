/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/identity/own_address.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/identity/boot_needs.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/input.h"
#include "wire/rpc/once.h"
#include "wire/tls/tls.h"

#define PEER_FILE "peer"

enum { TWIN_MS = 2000, PEER_FILE_MAX = 128 };

/* Connecting a datagram socket looks the route up and sends nothing. */
int own_address_toward(const char *host, char ret_host[CONFIG_ADDRESS_MAX])
{
	const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST };
	_cleanup_close_ int fd = -1;
	struct sockaddr_storage own;
	socklen_t len = sizeof(own);
	struct addrinfo *ai;
	bool has_route;

	if (getaddrinfo(host, "1", &hints, &ai))
		return -EINVAL;
	fd = socket(ai->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	has_route = fd >= 0 && connect(fd, ai->ai_addr, ai->ai_addrlen) == 0;
	freeaddrinfo(ai);
	if (!has_route || getsockname(fd, (struct sockaddr *)&own, &len) < 0 ||
	    getnameinfo((struct sockaddr *)&own, len, ret_host, CONFIG_ADDRESS_MAX, NULL, 0,
			NI_NUMERICHOST))
		return -ENETUNREACH;
	return 0;
}

struct node_address own_address_of(const struct node_identity *id)
{
	struct node_address own = node_address_make(id->id, id->host, id->port);

	memcpy(own.other_hosts, id->other_hosts, sizeof(own.other_hosts));
	return own;
}

void own_address_set(struct node_identity *id, const struct node_address *a)
{
	memcpy(id->host, a->host, sizeof(id->host));
	memcpy(id->other_hosts, a->other_hosts, sizeof(id->other_hosts));
	id->port = a->port;
}

bool own_address_is_unrecorded(const struct config *c, const struct node_identity *id)
{
	const struct node_address own = own_address_of(id);

	return c->level >= CONFIG_NODE_CHANGE_LEVEL && config_node_by_id(c, id->id) &&
	       !node_address_is_recorded(c, &own);
}

bool own_address_has_moved(const struct config *c, const struct node_identity *id)
{
	const struct config_node *n = config_node_by_id(c, id->id);
	struct host_list hosts, recorded;

	if (!own_address_is_unrecorded(c, id))
		return false;
	hosts = host_list_of(id->host, id->other_hosts);
	recorded = host_list_of(n->host, n->other_hosts);
	for (size_t i = 0; i < recorded.nr; i++)
		if (n->port == id->port && host_list_has(&hosts, recorded.v[i]))
			return false;
	return true;
}

static size_t count_missing(const struct host_list *hosts)
{
	size_t nr = 0;

	for (size_t i = 0; i < hosts->nr; i++)
		nr += boot_lacks_address(hosts->v[i]);
	return nr;
}

bool own_address_is_missing(const struct node_identity *id)
{
	const struct host_list hosts = host_list_of(id->host, id->other_hosts);

	return count_missing(&hosts) == hosts.nr;
}

bool own_address_is_incomplete(const struct node_identity *id)
{
	const struct host_list hosts = host_list_of(id->host, id->other_hosts);

	return count_missing(&hosts) > 0;
}

/* ---- the successor of a missing address ---- */

static bool network_has(const struct ip *network, const char *host)
{
	struct ip ip;

	return ip_parse(host, &ip) == 0 && ip_in_network(&ip, network);
}

static bool network_has_peer(const struct ip *network, const struct config *c, uint32_t self)
{
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].id != self && network_has(network, c->nodes[i].host))
			return true;
	return false;
}

const struct ip *own_address_choose(const struct config *c, const struct node_identity *id,
				    const struct ip *local, size_t nr_local)
{
	const struct ip *near_old = NULL, *near_peer = NULL;
	size_t nr_near_old = 0, nr_near_peer = 0;

	for (const struct ip *ip = local; ip < local + nr_local; ip++) {
		const struct node_address a = node_address_make(id->id, IP_TEXT(ip), id->port);

		if (node_address_fault(c, &a))
			continue;
		if (network_has(ip, id->host)) {
			near_old = ip;
			nr_near_old++;
		} else if (!*id->other_hosts && network_has_peer(ip, c, id->id)) {
			near_peer = ip;
			nr_near_peer++;
		}
	}
	if (nr_near_old)
		return nr_near_old == 1 ? near_old : NULL;
	return nr_near_peer == 1 ? near_peer : NULL;
}

static struct ip ip_of_sockaddr(const struct sockaddr *sa)
{
	if (sa->sa_family == AF_INET)
		return ip_from_bytes(AF_INET, &((const struct sockaddr_in *)sa)->sin_addr);
	return ip_from_bytes(AF_INET6, &((const struct sockaddr_in6 *)sa)->sin6_addr);
}

static bool is_usable(const struct ifaddrs *i)
{
	return i->ifa_addr && i->ifa_netmask && ip_size(i->ifa_addr->sa_family) &&
	       i->ifa_flags & IFF_UP && !(i->ifa_flags & IFF_LOOPBACK);
}

static struct ip ip_of_interface(const struct ifaddrs *i)
{
	const struct ip mask = ip_of_sockaddr(i->ifa_netmask);
	struct ip ip = ip_of_sockaddr(i->ifa_addr);

	ip.prefix = 0;
	for (size_t b = 0; b < sizeof(mask.bytes); b++)
		ip.prefix += (uint8_t)__builtin_popcount(mask.bytes[b]);
	return ip;
}

static int find_successor(const struct config *c, const struct node_identity *id,
			  char ret_host[CONFIG_ADDRESS_MAX])
{
	_cleanup_free_ struct ip *local = NULL;
	const struct ip *chosen;
	struct ifaddrs *list;
	size_t nr = 0;

	if (getifaddrs(&list) < 0)
		return -errno;
	for (const struct ifaddrs *i = list; i; i = i->ifa_next)
		nr++;
	local = calloc(nr + 1, sizeof(*local));
	nr = 0;
	for (const struct ifaddrs *i = list; i && local; i = i->ifa_next)
		if (is_usable(i))
			local[nr++] = ip_of_interface(i);
	freeifaddrs(list);
	if (!local)
		return -ENOMEM;
	chosen = own_address_choose(c, id, local, nr);
	if (!chosen)
		return -EADDRNOTAVAIL;
	ip_format(chosen, ret_host);
	return 0;
}

int own_address_find_successor(const struct config *c, const struct node_identity *id,
			       struct node_address *ret_address)
{
	struct host_list hosts = host_list_of(id->host, id->other_hosts);
	struct node_identity missing = *id;
	int r = -EADDRNOTAVAIL;

	for (size_t i = 0; i < hosts.nr; i++) {
		char host[CONFIG_ADDRESS_MAX];

		memcpy(missing.host, hosts.v[i], sizeof(missing.host));
		if (boot_lacks_address(missing.host) && find_successor(c, &missing, host) == 0 &&
		    !host_list_has(&hosts, host)) {
			memcpy(hosts.v[i], host, sizeof(host));
			r = 0;
		}
	}
	*ret_address = node_address_make(id->id, hosts.v[0], id->port);
	return r ?: host_list_others(&hosts, ret_address->other_hosts);
}

/* ---- the change ---- */

/* -EEXIST if a cfsd with this node's key answers at the address of ID. */
static int check_twin(const char *state_dir, const struct config *c, const struct node_identity *id)
{
	const struct rpc_self self = { id->cluster_id, id->id, RPC_ROLE_CLIENT, id->name,
				       c->level };
	_cleanup_free_ char *dir = file_join(state_dir, "tls");
	uint8_t key[32];
	const struct once_peer twin = { id->host, id->port, key, id->other_hosts };
	struct tls_identity *tls;
	int r = dir ? tls_node_key(dir, key) ?: tls_identity_load(dir, &tls) : -ENOMEM;

	if (r)
		return r;
	r = once_call(&twin, 1, &self, tls, MSG_status, &(struct msg_status_req){}, TWIN_MS, NULL);
	tls_identity_free(tls);
	return r ? 0 : -EEXIST;
}

int own_address_change(const char *state_dir, const struct config *c, struct node_identity *id,
		       const struct node_address *to)
{
	struct node_identity changed = *id;
	int r = c->level < CONFIG_NODE_CHANGE_LEVEL ? -EOPNOTSUPP : check_twin(state_dir, c, id);

	own_address_set(&changed, to);
	if (!r)
		r = node_identity_store(state_dir, &changed);
	if (!r)
		*id = changed;
	return r;
}

/* ---- the peer ---- */

int own_peer_store(const char *state_dir, const struct node_address *peer)
{
	char line[PEER_FILE_MAX];
	int len = snprintf(line, sizeof(line), "%s %u\n", peer->host, peer->port);

	return file_replace(state_dir, PEER_FILE, line, (size_t)len, 0644);
}

int own_peer_load(const char *state_dir, struct node_address *ret_peer)
{
	_cleanup_free_ char *line = NULL;
	uint64_t port;
	size_t len;
	char *blank;
	int r = file_load(state_dir, PEER_FILE, PEER_FILE_MAX, &line, &len);

	if (r < 0)
		return r;
	blank = strchr(line, ' ');
	if (!blank || input_number(input_trim(input_of(blank)), 1, UINT16_MAX, &port) < 0)
		return -EBADMSG;
	*blank = '\0';
	*ret_peer = node_address_make(0, line, (uint16_t)port);
	return 0;
}

int own_peer_remove(const char *state_dir)
{
	_cleanup_free_ char *path = file_join(state_dir, PEER_FILE);

	if (!path)
		return -ENOMEM;
	return unlink(path) < 0 ? -errno : 0;
}
