/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Everything that this node does for cluster addresses, but for talking to the leader. */
#ifndef CFS_VIP_MEMBER_H
#define CFS_VIP_MEMBER_H

#include "vip/census.h"

struct member {
	struct vip_node *node;
	struct member_address {
		uint32_t vip; /* first, for common/by_id.h */
		struct role *role;
	} *addresses;
	size_t nr_addresses;
	struct census census; /* has the servers */
	uint64_t thorough_ms; /* when the next thorough pass is due */
	bool has_run_modprobe;
	struct command *modprobe;
};

void member_init(struct member *m, struct vip_node *node);
/* Starts to load IPVS. At the end the node knows its schedulers, and is woken. */
void member_load_modules(struct member *m);
/* One pass. */
void member_step(struct member *m);
/* Appends this node's reports, and lists the addresses whose reports it needs. */
void member_report(const struct member *m, struct wire_writer *reports,
		   struct wire_u32s *ret_watches);
/* Does it direct an address, or is it named to? */
bool member_directs(const struct member *m);
/* Is there an address that it has directed, and that another node can take over but has not? */
bool member_awaits_successor(const struct member *m);
/* Kills the commands that still run. */
void member_end_commands(struct member *m);

#endif
