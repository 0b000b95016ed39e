/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The nftables table that a director has for one service. It hooks into the interface's ingress,
 * and lets new connections through only while the director renews its lease. Without IPVS it also
 * chooses the servers, remembers the flows and forwards the packets.
 */
#ifndef CFS_VIP_RULES_H
#define CFS_VIP_RULES_H

#include "common/net/rtnl.h"
#include "common/net/ruleset.h"
#include "vip/targets.h"

enum { RULES_NAME_MAX = 32 };

/* Marks of the packets of a client on this node, and of their answers (caller.h). */
#define RULES_MARK_CALL 0x74800003u
#define RULES_MARK_ANSWER 0x74800004u

enum rules_mode {
	RULES_FORWARD, /* nftables forwards */
	RULES_IPVS, /* IPVS has the service */
	RULES_DROP, /* IPVS had it: the local server must not reset the others' connections */
};

struct rules {
	const struct config_service *service;
	const struct ip *ip;
	const struct rtnl_link *link;
	const struct targets *targets;
	enum rules_mode mode;
	bool lacks_flows; /* RULES_IPVS: the local server would reset those that IPVS does not know
			     yet */
	bool replaces; /* the table is made anew, without its flows */
	uint32_t director; /* the node */
};

const char *rules_table_name(uint32_t service, char ret_name[RULES_NAME_MAX]);
#define RULES_TABLE(service) rules_table_name((service), (char[RULES_NAME_MAX]){ 0 })

/* The commands that make or update the table; to be freed. NULL: no memory. */
char *rules_text(const struct rules *rules);
/* The command that pins NR clients, packed as in the message service_flows. As above. */
char *rules_flows_text(const struct rules *rules, const uint8_t *clients, size_t nr,
		       const struct target *server);

/* These return 0 or -errno. A table that does not exist counts as deleted. */
int rules_delete(struct ruleset *ruleset, const char *table);
/* Ends the effect of the renewals at once. */
int rules_close(struct ruleset *ruleset, const char *table);
/* NETFILTER is a socket for NETLINK_NETFILTER. */
bool rules_exist(struct rtnl *netfilter, const char *table);
/* Has another program, such as ufw, firewalld or Docker, closed the way through this node? */
bool rules_bar_forwarding(struct rtnl *netfilter, int family);

#endif
