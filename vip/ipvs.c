/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/ipvs.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/ip_vs.h>
#include <netlink/genl/ctrl.h>
#include <netlink/genl/genl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "common/cleanup.h"

struct ipvs {
	struct nl_sock *sock;
	int family;
};

/* A request that is under way. libnl's own error numbers would hide the kernel's. */
struct call {
	int status; /* 1: no answer yet */
	struct ipvs_server *servers; /* those that the kernel lists */
	size_t nr_servers;
	int family;
};

int ipvs_new(struct ipvs **ret_ipvs)
{
	_cleanup_free_ struct ipvs *ipvs = calloc(1, sizeof(*ipvs));

	if (!ipvs || !(ipvs->sock = nl_socket_alloc()))
		return -ENOMEM;
	ipvs->family = genl_connect(ipvs->sock) ?: genl_ctrl_resolve(ipvs->sock, IPVS_GENL_NAME);
	if (ipvs->family < 0) {
		nl_socket_free(ipvs->sock);
		return -ENOENT;
	}
	/* A dump ends without an acknowledgement, and libnl would count that as a lost answer. */
	nl_socket_disable_seq_check(ipvs->sock);
	*ret_ipvs = TAKE_PTR(ipvs);
	return 0;
}

const char *ipvs_key_format(const struct ipvs_key *key, char ret_text[IPVS_KEY_TEXT_MAX])
{
	snprintf(ret_text, IPVS_KEY_TEXT_MAX, "%u %u %s", key->protocol, key->port,
		 IP_TEXT(&key->ip));
	return ret_text;
}

int ipvs_key_parse(const char *text, struct ipvs_key *ret_key)
{
	char *rest;

	ret_key->protocol = (uint8_t)strtoul(text, &rest, 10);
	ret_key->port = (uint16_t)strtoul(rest, &rest, 10);
	return ip_parse(rest + strspn(rest, " "), &ret_key->ip);
}

uint32_t ipvs_method(const struct config_service *s)
{
	if (s->forwarding == FORWARD_DIRECT)
		return IP_VS_CONN_F_DROUTE;
	return s->forwarding == FORWARD_NAT ? IP_VS_CONN_F_MASQ : IP_VS_CONN_F_TUNNEL;
}

/* ---- requests ---- */

static int on_error(struct sockaddr_nl *from, struct nlmsgerr *error, void *ctx)
{
	(void)from;
	((struct call *)ctx)->status = error->error;
	return NL_STOP;
}

static int on_end(struct nl_msg *msg, void *ctx)
{
	(void)msg;
	((struct call *)ctx)->status = 0;
	return NL_STOP;
}

static int on_server(struct nl_msg *msg, void *ctx)
{
	struct nlattr *nest = nlmsg_find_attr(nlmsg_hdr(msg), GENL_HDRLEN, IPVS_CMD_ATTR_DEST);
	struct nlattr *a[IPVS_DEST_ATTR_MAX + 1];
	struct call *call = ctx;
	struct ipvs_server server = { 0 };

	if (!nest || nla_parse_nested(a, IPVS_DEST_ATTR_MAX, nest, NULL) ||
	    !a[IPVS_DEST_ATTR_ADDR] || !a[IPVS_DEST_ATTR_PORT])
		return NL_OK;
	server.ip = ip_from_bytes(call->family, nla_data(a[IPVS_DEST_ATTR_ADDR]));
	server.port = ntohs(nla_get_u16(a[IPVS_DEST_ATTR_PORT]));
	ARRAY_ADD(call->servers, call->nr_servers, server);
	return NL_OK;
}

/* A message has a page of room, far more than any request here needs. NULL: no memory. */
static struct nl_msg *request_new(const struct ipvs *ipvs, uint8_t command)
{
	struct nl_msg *msg = nlmsg_alloc();

	if (msg)
		genlmsg_put(msg, NL_AUTO_PORT, NL_AUTO_SEQ, ipvs->family, 0,
			    command == IPVS_CMD_GET_DEST ? NLM_F_DUMP : 0, command,
			    IPVS_GENL_VERSION);
	return msg;
}

/* Frees MSG. */
static int request_call(struct ipvs *ipvs, struct nl_msg *msg, struct call *call)
{
	int r = nl_send_auto(ipvs->sock, msg);

	nlmsg_free(msg);
	call->status = 1;
	nl_socket_modify_err_cb(ipvs->sock, NL_CB_CUSTOM, on_error, call);
	nl_socket_modify_cb(ipvs->sock, NL_CB_ACK, NL_CB_CUSTOM, on_end, call);
	nl_socket_modify_cb(ipvs->sock, NL_CB_FINISH, NL_CB_CUSTOM, on_end, call);
	nl_socket_modify_cb(ipvs->sock, NL_CB_VALID, NL_CB_CUSTOM, on_server, call);
	while (r >= 0 && call->status > 0)
		r = nl_recvmsgs_default(ipvs->sock);
	return call->status > 0 ? -EIO : call->status;
}

static int request_send(struct ipvs *ipvs, struct nl_msg *msg)
{
	return request_call(ipvs, msg, &(struct call){ 0 });
}

/* ---- services ---- */

static void put_settings(struct nl_msg *msg, const struct ipvs_key *key,
			 const struct config_service *s)
{
	uint32_t prefix = s->persistence_prefix ?: key->ip.prefix;
	struct ip_vs_flags flags = { s->sched_flags * IP_VS_SVC_F_SCHED1, ~0u };

	flags.flags |= s->persistence_s ? IP_VS_SVC_F_PERSISTENT : 0;
	flags.flags |= s->one_packet ? IP_VS_SVC_F_ONEPACKET : 0;
	nla_put_string(msg, IPVS_SVC_ATTR_SCHED_NAME, s->scheduler);
	nla_put(msg, IPVS_SVC_ATTR_FLAGS, sizeof(flags), &flags);
	nla_put_u32(msg, IPVS_SVC_ATTR_TIMEOUT, s->persistence_s);
	nla_put_u32(msg, IPVS_SVC_ATTR_NETMASK,
		    key->ip.family == AF_INET ? htonl(UINT32_MAX << (32 - prefix)) : prefix);
}

/* SETTINGS may be NULL. */
static struct nl_msg *service_request(const struct ipvs *ipvs, uint8_t command,
				      const struct ipvs_key *key,
				      const struct config_service *settings)
{
	struct nl_msg *msg = request_new(ipvs, command);
	struct nlattr *nest = msg ? nla_nest_start(msg, IPVS_CMD_ATTR_SERVICE) : NULL;

	if (!msg)
		return NULL;
	nla_put_u16(msg, IPVS_SVC_ATTR_AF, key->ip.family);
	nla_put_u16(msg, IPVS_SVC_ATTR_PROTOCOL, key->protocol);
	nla_put(msg, IPVS_SVC_ATTR_ADDR, sizeof(key->ip.bytes), key->ip.bytes);
	nla_put_u16(msg, IPVS_SVC_ATTR_PORT, htons(key->port));
	if (settings)
		put_settings(msg, key, settings);
	nla_nest_end(msg, nest);
	return msg;
}

static int change_service(struct ipvs *ipvs, uint8_t command, const struct ipvs_key *key,
			  const struct config_service *settings)
{
	struct nl_msg *msg = service_request(ipvs, command, key, settings);

	return msg ? request_send(ipvs, msg) : -ENOMEM;
}

/* The kernel looks for the scheduler, and then refuses an IPv6 netmask of 0 bits. */
bool ipvs_has_scheduler(struct ipvs *ipvs, const char *name)
{
	const struct ipvs_key key = { IPPROTO_TCP, 1, { AF_INET6 } };
	struct config_service settings = { 0 };

	snprintf(settings.scheduler, sizeof(settings.scheduler), "%s", name);
	return change_service(ipvs, IPVS_CMD_NEW_SERVICE, &key, &settings) != -ENOENT;
}

static int change_server(struct ipvs *ipvs, uint8_t command, const struct ipvs_key *key,
			 const struct config_service *s, const struct ipvs_server *server)
{
	struct nl_msg *msg = service_request(ipvs, command, key, NULL);
	struct nlattr *nest = msg ? nla_nest_start(msg, IPVS_CMD_ATTR_DEST) : NULL;

	if (!msg)
		return -ENOMEM;
	nla_put(msg, IPVS_DEST_ATTR_ADDR, sizeof(server->ip.bytes), server->ip.bytes);
	nla_put_u16(msg, IPVS_DEST_ATTR_PORT, htons(server->port));
	nla_put_u32(msg, IPVS_DEST_ATTR_FWD_METHOD, ipvs_method(s));
	nla_put_u32(msg, IPVS_DEST_ATTR_WEIGHT, server->weight);
	nla_put_u32(msg, IPVS_DEST_ATTR_U_THRESH, s->upper_threshold);
	nla_put_u32(msg, IPVS_DEST_ATTR_L_THRESH, s->lower_threshold);
	nla_nest_end(msg, nest);
	return request_send(ipvs, msg);
}

static bool is_among(const struct ipvs_server *server, const struct ipvs_server *v, size_t nr)
{
	for (size_t i = 0; i < nr; i++)
		if (v[i].port == server->port && !ip_compare(&v[i].ip, &server->ip))
			return true;
	return false;
}

int ipvs_service_set(struct ipvs *ipvs, const struct ipvs_key *key, const struct config_service *s,
		     const struct ipvs_server *servers, size_t nr_servers)
{
	struct call old = { .family = key->ip.family };
	int r = change_service(ipvs, IPVS_CMD_SET_SERVICE, key, s);
	struct nl_msg *list;

	if (r == -ESRCH)
		r = change_service(ipvs, IPVS_CMD_NEW_SERVICE, key, s);
	if (r)
		return r;
	list = service_request(ipvs, IPVS_CMD_GET_DEST, key, NULL);
	r = list ? request_call(ipvs, list, &old) : -ENOMEM;
	for (const struct ipvs_server *new = servers; !r &&new < servers + nr_servers; new ++)
		r = change_server(ipvs,
				  is_among(new, old.servers, old.nr_servers) ? IPVS_CMD_SET_DEST :
									       IPVS_CMD_NEW_DEST,
				  key, s, new);
	for (size_t i = 0; !r && i < old.nr_servers; i++)
		if (!is_among(&old.servers[i], servers, nr_servers))
			r = change_server(ipvs, IPVS_CMD_DEL_DEST, key, s, &old.servers[i]);
	free(old.servers);
	return r;
}

int ipvs_service_delete(struct ipvs *ipvs, const struct ipvs_key *key)
{
	int r = change_service(ipvs, IPVS_CMD_DEL_SERVICE, key, NULL);

	return r == -ESRCH ? 0 : r;
}

/* ---- the backup thread ---- */

/* GROUP is NULL to stop it. */
static int change_backup(struct ipvs *ipvs, const char *group, uint16_t port)
{
	struct nl_msg *msg = request_new(ipvs, group ? IPVS_CMD_NEW_DAEMON : IPVS_CMD_DEL_DAEMON);
	struct nlattr *nest = msg ? nla_nest_start(msg, IPVS_CMD_ATTR_DAEMON) : NULL;

	if (!msg)
		return -ENOMEM;
	nla_put_u32(msg, IPVS_DAEMON_ATTR_STATE, IP_VS_STATE_BACKUP);
	if (group) {
		nla_put_string(msg, IPVS_DAEMON_ATTR_MCAST_IFN, "lo");
		nla_put_u32(msg, IPVS_DAEMON_ATTR_SYNC_ID, 0);
		nla_put_u32(msg, IPVS_DAEMON_ATTR_MCAST_GROUP, inet_addr(group));
		nla_put_u16(msg, IPVS_DAEMON_ATTR_MCAST_PORT, port);
	}
	nla_nest_end(msg, nest);
	return request_send(ipvs, msg);
}

int ipvs_backup_start(struct ipvs *ipvs, const char *group, uint16_t port)
{
	return change_backup(ipvs, group, port);
}

int ipvs_backup_stop(struct ipvs *ipvs)
{
	return change_backup(ipvs, NULL, 0);
}
