/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a server needs for NAT and for tunnels. Every call waits, and returns 0 or -errno. */
#ifndef CFS_VIP_ROUTING_H
#define CFS_VIP_ROUTING_H

#include "cluster/config/config_service.h"
#include "common/net/rtnl.h"

/*
 * With NAT the director must translate the answers too. This sends what leaves the service's port
 * at OWN to DIRECTOR, by a routing rule and a table of the service's own. With DIRECTOR NULL the
 * answers are held back: the client would reset the connection if one came untranslated.
 */
int return_route_set(struct rtnl *rtnl, const struct config_service *s, const struct ip *own,
		     int link, const struct ip *director);
int return_route_delete(struct rtnl *rtnl, int family, uint32_t service);

/* The link that unwraps the IP-in-IP packets which are sent to OWN. */
const char *tunnel_name(const struct ip *own, char ret_name[IF_NAMESIZE]);
/* Makes that link, unless it exists, and brings it up. */
int tunnel_set(struct rtnl *rtnl, const struct ip *own);

#endif
