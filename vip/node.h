/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What all parts of cfs-vipd share. Loop thread only. */
#ifndef CFS_VIP_NODE_H
#define CFS_VIP_NODE_H

#include <uv.h>

#include "cluster/client/peers.h"
#include "cluster/lease/director.h"
#include "vip/changes.h"

/*
 * The daemon works in passes. Each pass compares the kernel's state with the configuration and the
 * reports, and mends the difference. Callbacks only note what has happened and ask for a pass.
 */
struct vip_node {
	uv_loop_t *loop;
	uint32_t id;
	const struct config *config;
	struct kernel kernel;
	struct changes *changes;
	struct peers *peers; /* for PORT_FILES */
	struct director_holder holder;
	struct service_reports reports; /* of the addresses that this node watches */
	uint64_t reports_ms; /* when the leader sent them */
	uint64_t now_ms; /* when this pass began */
	bool is_thorough; /* in this pass, look whether somebody has undone a change */
	uint16_t missing_schedulers; /* service_scheduler_bit() of those that IPVS lacks */
	bool is_loading; /* modprobe is loading IPVS */
	bool is_stopping;
	/* Asks for a pass as soon as the loop has read its sockets. */
	void (*wake)(struct vip_node *node);
};

#endif
