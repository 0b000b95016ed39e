/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Cluster addresses, and the services whose connections are spread over nodes (cfs service). */
#ifndef CFS_CLUSTER_CONFIG_SERVICE_H
#define CFS_CLUSTER_CONFIG_SERVICE_H

#include "cluster/config/config.h"
#include "common/ip.h"

#define CONFIG_SERVICE_LEVEL 8
#define CONFIG_SERVICE_USER_LEVEL 11
#define CONFIG_VIPS_MAX 64
#define CONFIG_SERVICES_MAX 256
#define SERVICE_WEIGHT_MAX 1000
#define SERVICE_TIME_MAX_S (31 * 86400)
#define SERVICE_THRESHOLD_MAX 65535
#define VIP_FIRST_EPOCH 1

/* The values of these four are wire and disk format. */
enum vip_engine { ENGINE_AUTO, ENGINE_IPVS, ENGINE_NFTABLES };
enum service_forwarding { FORWARD_DIRECT, FORWARD_NAT, FORWARD_TUNNEL };
enum { SCHED_FALLBACK = 1, SCHED_PORT = 2, SCHED_FLAG_3 = 4 }; /* flag-1 to flag-3 of ipvsadm */
enum service_user_kind { SERVICE_USER_FIRST, SERVICE_USER_ONE, SERVICE_USER_ALL };

/* Whose sockets serve, besides root's. The first listener makes SERVICE_USER_FIRST its own user. */
struct service_user {
	uint8_t kind;
	uint32_t uid; /* 0 unless it is SERVICE_USER_ONE */
};

/* A cluster address. It exists as long as a service uses it. */
struct config_vip {
	uint32_t id; /* never reused */
	struct ip ip;
	struct wire_u32s directors; /* who may direct it, the preferred first; none: any server */
	char interface[16]; /* "": each node finds it by the address */
	uint8_t engine;
	uint32_t director; /* 0: none */
	uint64_t epoch; /* rises whenever the leader sets `director` */
};

struct config_service {
	uint32_t id; /* never reused */
	uint32_t revision; /* rises with every change; 0: it is new */
	uint32_t vip;
	char name[CONFIG_NAME_MAX];
	uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP */
	uint16_t port; /* 0: the service only keeps the address on its director */
	uint16_t server_port; /* with NAT; 0: the same */
	struct wire_u32s nodes; /* none: all nodes */
	uint8_t forwarding;
	char scheduler[16];
	uint8_t sched_flags;
	bool one_packet;
	uint32_t persistence_s;
	uint8_t persistence_prefix; /* clients in one network of this size count as one */
	uint32_t upper_threshold, lower_threshold; /* connections of one server; 0: no limit */
	struct wire_u32s weighted, weights; /* nodes and their weights; other nodes have 1 */
	bool by_load;
	char check[512]; /* a shell command; "": none */
	uint32_t check_interval_s, check_timeout_s;
	struct service_user user;
};

/* What the command service_set carries for each service. It ignores ids, user, director and epoch.
 */
struct service_spec {
	struct config_service service;
	struct config_vip vip;
};

/* The schedulers of IPVS, ended by NULL. */
extern const char *const service_schedulers[];
/* 1 << its index in service_schedulers[]; 0: NAME is not there. */
uint16_t service_scheduler_bit(const char *name);

/* These return NULL if there is none. */
const struct config_vip *config_vip_by_id(const struct config *c, uint32_t id);
const struct config_service *config_service_by_id(const struct config *c, uint32_t id);
const struct config_service *config_service_by_name(const struct config *c, const char *name);
/* The other service that has the address, protocol and port of SPEC. */
const struct config_service *config_service_rival(const struct config *c,
						  const struct service_spec *spec);

/* Inline, because config_address.c needs it and config_service.c calls that file. */
static inline const struct config_vip *config_vip_between(const struct config *c,
							  const struct ip *first,
							  const struct ip *last)
{
	for (size_t i = 0; i < c->nr_vips; i++)
		if (ip_compare(first, &c->vips[i].ip) <= 0 && ip_compare(&c->vips[i].ip, last) <= 0)
			return &c->vips[i];
	return NULL;
}

bool config_service_has_node(const struct config_service *s, uint32_t node);
/* A member of an address is a node of one of its services, or is named as a director. */
bool config_vip_has_member(const struct config *c, const struct config_vip *vip, uint32_t node);
bool config_vip_may_direct(const struct config *c, const struct config_vip *vip, uint32_t node);
uint32_t config_service_weight(const struct config_service *s, uint32_t node);
uint16_t config_service_server_port(const struct config_service *s);
/* May a socket of UID get the clients of S? */
bool config_service_admits(const struct config *c, const struct config_service *s, uint32_t uid);

/* A new service with the default settings. */
struct service_spec service_spec_default(void);
/* What is wrong with SPEC by itself, as a sentence for the user; NULL: nothing. */
const char *service_spec_fault(const struct service_spec *spec);
/* What only IPVS can do for S, as words for the user; NULL: nftables can do it all. */
const char *service_needs_ipvs(const struct config_service *s);
void service_spec_put(struct wire_writer *w, const struct service_spec *spec);
/* 0, -EBADMSG, or -EINVAL for settings that have a fault. */
int service_spec_get(struct wire_reader *r, struct service_spec *spec);

/* For the other files of this folder. */
/* Overwrites the lists of TO without freeing them. After -ENOMEM they must still be freed. */
int config_services_copy(struct config *to, const struct config *from);
void config_services_put(struct wire_writer *w, const struct config *c);
int config_services_get(struct wire_reader *r, struct config *c);
bool config_service_users_are_used(const struct config *c);
void config_service_users_put(struct wire_writer *w, const struct config *c);
int config_service_users_get(struct wire_reader *r, struct config *c);

#endif
