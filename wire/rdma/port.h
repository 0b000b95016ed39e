/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Chooses a port of an RDMA device. Nothing is cached, so devices may come and go. */
#ifndef CFS_WIRE_RDMA_PORT_H
#define CFS_WIRE_RDMA_PORT_H

#include <sys/socket.h>

#include "wire/message.h"
#include "wire/rdma_mode.h"

struct ibv_context;

struct rdma_port {
	struct ibv_context *context;
	char device[64];
	uint8_t number, gid_index;
	struct wire_rdma_address address; /* without qpn and psn */
};

/* Only reads sysfs, which is much cheaper than opening a device. */
enum rdma_obstacle rdma_port_any_active(void);
/*
 * Prefers InfiniBand, then RoCE v2 on the address LOCAL, then RoCE v2 on any other address. With
 * PEER, only a port of the same kind will do, and the one nearest to its network is best. Both may
 * be NULL.
 */
enum rdma_obstacle rdma_port_open(const struct sockaddr_storage *local,
				  const struct wire_rdma_address *peer, struct rdma_port *ret_port);
void rdma_port_close(struct rdma_port *port);

#endif
