/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rdma/port.h"

#ifdef HAVE_RDMA

#include <fcntl.h>
#include <glob.h>
#include <infiniband/verbs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/net/uplink.h"

enum { GIDS_MAX = 256 };

enum rank { RANK_NONE, RANK_IPV6, RANK_IPV4, RANK_OWN_ADDRESS, RANK_INFINIBAND };

struct search {
	struct in6_addr local; /* as a GID */
	const struct wire_rdma_address *peer;
	enum rdma_obstacle obstacle; /* of the port that came closest to being usable */
	unsigned score; /* of `best` */
	struct rdma_port best;
};

static struct in6_addr gid_of_socket(const struct sockaddr_storage *address)
{
	struct in6_addr gid = IN6ADDR_ANY_INIT;

	if (address && address->ss_family == AF_INET6)
		return ((const struct sockaddr_in6 *)address)->sin6_addr;
	if (address && address->ss_family == AF_INET) {
		gid.s6_addr[10] = gid.s6_addr[11] = 0xff;
		memcpy(gid.s6_addr + 12, &((const struct sockaddr_in *)address)->sin_addr, 4);
	}
	return gid;
}

static bool is_ipv4(const struct wire_rdma_address *address)
{
	return !address->gid_prefix && (uint32_t)address->gid_interface == 0xffff0000;
}

/* The kernel also lists the addresses of jobs (cfs run --ip), which leave with their jobs. */
static bool node_has(const struct in6_addr *gid)
{
	const struct ip ip = IN6_IS_ADDR_V4MAPPED(gid) ? ip_from_bytes(AF_INET, gid->s6_addr + 12) :
							 ip_from_bytes(AF_INET6, gid->s6_addr);

	return uplink_node_has(&ip);
}

static enum rank rank_gid(const struct search *s, const struct ibv_gid_entry *entry)
{
	struct in6_addr gid;
	bool is_v4;

	if (entry->gid_type == IBV_GID_TYPE_IB)
		return RANK_INFINIBAND;
	memcpy(&gid, entry->gid.raw, sizeof(gid));
	is_v4 = IN6_IS_ADDR_V4MAPPED(&gid);
	if (entry->gid_type != IBV_GID_TYPE_ROCE_V2 || IN6_IS_ADDR_LINKLOCAL(&gid) ||
	    (s->peer && is_v4 != is_ipv4(s->peer)))
		return RANK_NONE;
	if (memcmp(&gid, &s->local, sizeof(gid)) == 0)
		return RANK_OWN_ADDRESS;
	if (!node_has(&gid))
		return RANK_NONE;
	return is_v4 ? RANK_IPV4 : RANK_IPV6;
}

/* The leading bits that a GID shares with the peer's. On InfiniBand only the subnet counts. */
static unsigned shared_bits(const struct search *s, const struct ibv_gid_entry *entry)
{
	unsigned nr_bits = entry->gid_type == IBV_GID_TYPE_IB ? 64 : 128, bit = 0;
	uint8_t peer[16];

	if (!s->peer)
		return 0;
	put_le64(peer, s->peer->gid_prefix);
	put_le64(peer + 8, s->peer->gid_interface);
	while (bit < nr_bits && !((peer[bit / 8] ^ entry->gid.raw[bit / 8]) & 0x80 >> bit % 8))
		bit++;
	return bit;
}

static void consider_gid(struct search *s, struct ibv_context *context,
			 const struct ibv_port_attr *attr, const struct ibv_gid_entry *entry)
{
	enum rank rank = rank_gid(s, entry);
	unsigned score = shared_bits(s, entry) * (RANK_INFINIBAND + 1) + rank;

	if (rank == RANK_NONE || score <= s->score)
		return;
	s->score = score;
	s->best = (struct rdma_port){
		.context = context,
		.number = (uint8_t)entry->port_num,
		.gid_index = (uint8_t)entry->gid_index,
		.address = { .link_layer = attr->link_layer,
			     .mtu = (uint8_t)attr->active_mtu,
			     .lid = attr->lid,
			     .gid_prefix = get_le64(entry->gid.raw),
			     .gid_interface = get_le64(entry->gid.raw + 8) },
	};
	snprintf(s->best.device, sizeof(s->best.device), "%s",
		 ibv_get_device_name(context->device));
}

/* Returns the obstacle that applies if no GID of the port is chosen. */
static enum rdma_obstacle consider_port(struct search *s, struct ibv_context *context,
					uint8_t number)
{
	struct ibv_port_attr attr;
	struct ibv_gid_entry entry;
	int nr_gids;

	if (ibv_query_port(context, number, &attr) || attr.state != IBV_PORT_ACTIVE)
		return RDMA_PORT_DOWN;
	if (s->peer && s->peer->link_layer != attr.link_layer)
		return RDMA_OTHER_FABRIC;
	nr_gids = attr.link_layer == IBV_LINK_LAYER_ETHERNET ? MIN(attr.gid_tbl_len, GIDS_MAX) : 1;
	for (int i = 0; i < nr_gids; i++)
		if (ibv_query_gid_ex(context, number, (uint32_t)i, &entry, 0) == 0)
			consider_gid(s, context, &attr, &entry);
	return RDMA_NO_ADDRESS;
}

/* Only the context of the best port stays open. */
static void consider_device(struct search *s, struct ibv_device *device)
{
	struct ibv_context *context, *previous = s->best.context;
	struct ibv_device_attr attr;

	/* iWARP would need librdmacm. */
	if (device->transport_type != IBV_TRANSPORT_IB)
		return;
	s->obstacle = MAX(s->obstacle, RDMA_NO_ACCESS);
	context = ibv_open_device(device);
	if (!context)
		return;
	if (ibv_query_device(context, &attr))
		attr.phys_port_cnt = 0;
	for (unsigned number = 1; number <= attr.phys_port_cnt; number++) {
		enum rdma_obstacle obstacle = consider_port(s, context, (uint8_t)number);

		s->obstacle = MAX(s->obstacle, obstacle);
	}
	if (s->best.context != context)
		ibv_close_device(context);
	else if (previous)
		ibv_close_device(previous);
}

static bool is_active(const char *state_path)
{
	_cleanup_close_ int fd = open(state_path, O_RDONLY | O_CLOEXEC);
	char state;

	return fd >= 0 && read(fd, &state, 1) == 1 && state == '0' + IBV_PORT_ACTIVE;
}

enum rdma_obstacle rdma_port_any_active(void)
{
	enum rdma_obstacle obstacle = RDMA_PORT_DOWN;
	glob_t states = { 0 };

	if (glob("/sys/class/infiniband/*/ports/*/state", GLOB_NOSORT, NULL, &states))
		obstacle = RDMA_NO_DEVICE;
	for (size_t i = 0; i < states.gl_pathc && obstacle; i++)
		if (is_active(states.gl_pathv[i]))
			obstacle = RDMA_USABLE;
	globfree(&states);
	return obstacle;
}

enum rdma_obstacle rdma_port_open(const struct sockaddr_storage *local,
				  const struct wire_rdma_address *peer, struct rdma_port *ret_port)
{
	struct search s = { gid_of_socket(local), peer, RDMA_NO_DEVICE };
	enum rdma_obstacle obstacle = rdma_port_any_active();
	struct ibv_device **devices;

	if (obstacle)
		return obstacle;
	/* libibverbs does not list a device for which ib_uverbs or the provider is missing. */
	devices = ibv_get_device_list(NULL);
	if (!devices || !*devices)
		s.obstacle = RDMA_NO_ACCESS;
	for (size_t i = 0; devices && devices[i]; i++)
		consider_device(&s, devices[i]);
	if (devices)
		ibv_free_device_list(devices);
	if (!s.best.context)
		return s.obstacle;
	*ret_port = s.best;
	return RDMA_USABLE;
}

void rdma_port_close(struct rdma_port *port)
{
	ibv_close_device(port->context);
}

#else

enum rdma_obstacle rdma_port_any_active(void)
{
	return RDMA_NOT_BUILT;
}

enum rdma_obstacle rdma_port_open(const struct sockaddr_storage *local,
				  const struct wire_rdma_address *peer, struct rdma_port *ret_port)
{
	(void)local, (void)peer, (void)ret_port;
	return RDMA_NOT_BUILT;
}

void rdma_port_close(struct rdma_port *port)
{
	(void)port;
}

#endif
