/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Enters connections into the table of IPVS. Netlink has no request for that, so they go to IPVS's
 * own backup thread as version 1 of its sync protocol, on lo and only for that moment.
 */
#ifndef CFS_VIP_IPVS_SYNC_H
#define CFS_VIP_IPVS_SYNC_H

#include "vip/ipvs.h"

#define IPVS_SYNC_GROUP "239.255.74.80"
#define IPVS_SYNC_PORT 7480
/* The rules drop datagrams without this mark, which an ordinary user cannot set. */
#define IPVS_SYNC_MARK 0xcf5

struct ipvs_flows {
	const struct config_service *service;
	const struct ipvs_key *key;
	const struct ipvs_server *server;
	const uint8_t *clients; /* packed as in the message service_flows */
	size_t nr;
};

/* DIAG is from inet_diag_open(). 0 or -errno; -EEXIST: another program runs the backup thread. */
int ipvs_sync_enter(struct ipvs *ipvs, int diag, const struct ipvs_flows *flows);
/* Stops the backup thread if a cfs-vipd that was killed has left it running. */
void ipvs_sync_clean(struct ipvs *ipvs, int diag);

#endif
