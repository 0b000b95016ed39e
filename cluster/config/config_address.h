/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The addresses of jobs (cfs run --ip): the ranges that root has set, and who holds an address. */
#ifndef CFS_CLUSTER_CONFIG_ADDRESS_H
#define CFS_CLUSTER_CONFIG_ADDRESS_H

#include "cluster/config/config.h"
#include "common/ip.h"

#define CONFIG_ADDRESS_LEVEL 8
/* From here on jobs and nodes exclude each other, and a job ends if another gets its address. */
#define CONFIG_ONE_HOLDER_LEVEL 9
#define CONFIG_RANGES_MAX 64
#define CONFIG_CLAIMS_MAX 4096

struct config_range {
	struct ip first, last;
	bool everybody;
	struct wire_u32s users, groups; /* who may use it besides root */
};

/*
 * A node claims an address before a job's link has it there, and releases it when that link is
 * gone. So a moving job has claims on two nodes. A node that is down keeps its claims, until it is
 * removed or the job is replaced.
 */
struct config_claim {
	struct ip ip;
	uint32_t node;
	char job[CONFIG_NAME_MAX];
	uint32_t cpid; /* 0: the job has not started yet */
	uint32_t uid;
	uint64_t serial; /* random: a delayed release cannot end a later claim */
};

/* An address in a command or message. The blob borrows from IP. */
struct wire_blob config_ip_blob(const struct ip *ip);
/* Family 0 if the blob has another length than an address. */
struct ip config_ip_of_blob(const struct wire_blob *b);
void config_ip_put(struct wire_writer *w, const struct ip *ip);
int config_ip_get(struct wire_reader *r, struct ip *ret_ip);
bool config_ids_have(const struct wire_u32s *ids, uint32_t id);
/* Can a host on a LAN have this address? */
bool config_ip_is_usable(const struct ip *ip);
/* NULL: none. */
const struct config_range *config_range_of(const struct config *c, const struct ip *ip);
const struct config_range *config_range_overlapping(const struct config *c, const struct ip *first,
						    const struct ip *last);
bool config_range_allows(const struct config_range *range, const struct wire_cred *user,
			 const struct wire_u32s *groups);
/* The claim of NODE; with NODE 0, that of any node. NULL: none. */
const struct config_claim *config_claim_of(const struct config *c, const struct ip *ip,
					   uint32_t node);
/* The node whose own address is IP. */
const struct config_node *config_node_at(const struct config *c, const struct ip *ip);

/* For the other files of this folder. */
void config_addresses_put(struct wire_writer *w, const struct config *c);
int config_addresses_get(struct wire_reader *r, struct config *c);
/* Ends the claims of nodes that C does not have. */
void config_claims_prune(struct config *c);

#endif
