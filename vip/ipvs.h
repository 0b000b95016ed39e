/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The kernel's IP Virtual Server, by generic netlink. Every call waits, and returns 0 or -errno. */
#ifndef CFS_VIP_IPVS_H
#define CFS_VIP_IPVS_H

#include "cluster/config/config_service.h"

enum { IPVS_KEY_TEXT_MAX = IP_TEXT_MAX + 16 };

struct ipvs;

/* What IPVS knows a service by. */
struct ipvs_key {
	uint8_t protocol;
	uint16_t port;
	struct ip ip;
};

struct ipvs_server {
	struct ip ip;
	uint16_t port;
	uint32_t weight;
};

/* -ENOENT: the kernel has no IPVS, or its module is not loaded. */
int ipvs_new(struct ipvs **ret_ipvs);

const char *ipvs_key_format(const struct ipvs_key *key, char ret_text[IPVS_KEY_TEXT_MAX]);
int ipvs_key_parse(const char *text, struct ipvs_key *ret_key);
/* The IP_VS_CONN_F_* flag of S's forwarding method. */
uint32_t ipvs_method(const struct config_service *s);

/* Makes the service as S says, with exactly these servers. -ENOENT: there is no such scheduler. */
int ipvs_service_set(struct ipvs *ipvs, const struct ipvs_key *key, const struct config_service *s,
		     const struct ipvs_server *servers, size_t nr_servers);
/* Changes nothing. The kernel tries to load a scheduler that it lacks, which takes a moment. */
bool ipvs_has_scheduler(struct ipvs *ipvs, const char *name);
/* One that does not exist counts as deleted. */
int ipvs_service_delete(struct ipvs *ipvs, const struct ipvs_key *key);

/* The kernel's thread that takes connections from datagrams on lo. -EEXIST: another one runs. */
int ipvs_backup_start(struct ipvs *ipvs, const char *group, uint16_t port);
int ipvs_backup_stop(struct ipvs *ipvs);

#endif
