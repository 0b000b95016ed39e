/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/server.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/log.h"
#include "vip/routing.h"

enum { FAILURES_MAX = 2 }; /* so many checks in a row must fail before a server is taken out */
enum { CLAIM_MS = 1000 };

void server_init(struct server *s, struct vip_node *node)
{
	*s = (struct server){ .node = node, .state = SERVER_STARTING };
}

static void forget_checks(struct server *s)
{
	command_cancel(s->check);
	s->check = NULL;
	s->check_ms = 0;
	s->nr_failures = 0;
	s->has_passed = false;
}

void server_release(struct server *s)
{
	forget_checks(s);
}

/* ---- the service's user ---- */

static void on_claimed(void *ctx, int status, const void *rep)
{
	(void)ctx;
	(void)status;
	(void)rep;
}

static void send_claim(void *ctx, int status, struct rpc_conn *conn)
{
	_cleanup_free_ struct wire_writer *command = ctx;

	if (!status && !command->err)
		rpc_call(conn, MSG_fs_order, &(struct msg_fs_order_req){ wire_blob_of(command) },
			 CLAIM_MS, on_claimed, NULL);
	wire_writer_release(command);
}

/* Proposes the first listener's user, again and again until the configuration has one. */
static void claim(struct server *s, const struct config_service *service)
{
	const struct vip_node *node = s->node;
	struct wire_writer *command = node->now_ms < s->claim_ms ? NULL :
								   calloc(1, sizeof(*command));

	if (!command)
		return;
	s->claim_ms = node->now_ms + CLAIM_MS;
	config_cmd_encode(command, CMD_service_set_user,
			  &(struct cmd_service_set_user){ service->name, SERVICE_USER_ONE,
							  s->listener, 1 });
	peers_get(node->peers, config_node_by_id(node->config, node->id), send_claim, command);
}

/* False: the listener waits to become the service's user. */
static bool check_user(struct server *s, const struct config_service *service)
{
	const struct config *c = s->node->config;

	if (c->level < CONFIG_SERVICE_USER_LEVEL || (!s->listens && !s->has_stranger))
		return true;
	if (service->user.kind == SERVICE_USER_FIRST)
		claim(s, service);
	else if (!config_service_admits(c, service, s->listener))
		format_line(
			s->problem, sizeof(s->problem),
			"user %u listens on its port, but it is the service of user %u: end that "
			"program, or use cfs service set --user",
			s->listener, service->user.uid);
	return s->listens || s->problem[0];
}

/* ---- the health check ---- */

static void on_checked(void *ctx, const char *failure)
{
	struct server *s = ctx;

	s->check = NULL;
	s->check_ms = monotonic_ms() + 1000 * (uint64_t)s->interval_s;
	s->nr_failures = failure ? s->nr_failures + (s->nr_failures < FAILURES_MAX) : 0;
	s->has_passed |= !failure;
	snprintf(s->failure, sizeof(s->failure), "%s", failure ?: "");
	s->node->wake(s->node);
}

static void start_check(struct server *s, const struct config_service *service)
{
	const struct inet_end *end = &s->socket.local;
	struct ip ip = ip_from_bytes(inet_end_family(end), inet_end_bytes(end));
	char name[16 + CONFIG_NAME_MAX], address[16 + IP_TEXT_MAX], port[32];

	snprintf(name, sizeof(name), "CFS_SERVICE=%s", service->name);
	snprintf(address, sizeof(address), "CFS_ADDRESS=%s", IP_TEXT(&ip));
	snprintf(port, sizeof(port), "CFS_PORT=%u", end->port);
	s->interval_s = service->check_interval_s;
	if (command_start(s->node->loop, service->check, (char *[]){ name, address, port, NULL },
			  1000 * (uint64_t)service->check_timeout_s, on_checked, s, &s->check))
		on_checked(s, "cannot be started");
}

static enum server_state check_health(struct server *s, const struct config_service *service)
{
	if (!s->listens || !service->check[0]) {
		forget_checks(s);
		return s->listens ? SERVER_READY : SERVER_NOT_LISTENING;
	}
	/* A server that serves goes on while a check that was just added runs for the first time.
	 */
	s->has_passed |= s->state == SERVER_READY;
	if (!s->check && (s->node->now_ms >= s->check_ms || s->revision != service->revision))
		start_check(s, service);
	if (s->nr_failures < (s->has_passed ? FAILURES_MAX : 1))
		return s->has_passed ? SERVER_READY : SERVER_STARTING;
	format_line(s->problem, sizeof(s->problem), "its health check %s", s->failure);
	return SERVER_CHECK_FAILS;
}

/* ---- NAT and tunnels ---- */

/* Follows a new director only when that one has the connections. */
static int route_answers(struct server *s, const struct config_service *service,
			 const struct address *a)
{
	struct vip_node *node = s->node;
	const struct config_vip *vip = config_vip_by_id(node->config, service->vip);
	const struct service_report *director = service_report_find(&node->reports, service->id,
								    vip->director);
	bool directs = director && director->flags & REPORT_DIRECTS;
	struct ip gateway = directs ? director->ip : (struct ip){ 0 };
	char object[32];
	int r;

	if (directs && vip->director == node->id)
		return 0;
	/* A new leader knows nothing of the director yet. */
	if (director && director->state == SERVER_SILENT && vip->director == s->director)
		gateway = s->gateway;
	snprintf(object, sizeof(object), "%u %u", a->own.family, service->id);
	r = changes_want(node->changes, CHANGE_RETURN_ROUTE, object);
	if (r < 0 ||
	    (!r && s->has_route && !node->is_thorough && !ip_compare(&gateway, &s->gateway)))
		return r;
	r = return_route_set(node->kernel.routes, service, &a->own, a->link.index,
			     gateway.family ? &gateway : NULL);
	s->has_route = !r;
	s->gateway = gateway;
	s->director = vip->director;
	return r;
}

static int open_tunnel(struct server *s, const struct address *a)
{
	char name[IF_NAMESIZE];
	int r = changes_want(s->node->changes, CHANGE_LINK, tunnel_name(&a->own, name));

	if (r < 0 || (!r && s->has_tunnel && !s->node->is_thorough))
		return r;
	r = tunnel_set(s->node->kernel.routes, &a->own);
	s->has_tunnel = !r;
	return r;
}

/* False, with the problem noted, if packets cannot come and go. */
static bool prepare_forwarding(struct server *s, const struct config_service *service,
			       const struct address *a)
{
	bool is_nat = service->forwarding == FORWARD_NAT;
	int r;

	if (service->forwarding == FORWARD_DIRECT)
		return true;
	if (!a->own.family) {
		format_line(s->problem, sizeof(s->problem),
			    "it needs an address of the service's family on %s", a->link.name);
		return false;
	}
	r = is_nat ? route_answers(s, service, a) : open_tunnel(s, a);
	if (r)
		format_line(s->problem, sizeof(s->problem), "it cannot %s: %s",
			    is_nat ? "route its answers through the director" :
				     "make an IP-in-IP link",
			    strerror(-r));
	return !r;
}

/* ---- the pass ---- */

static enum server_state judge(struct server *s, const struct config_service *service,
			       const struct address *a)
{
	const struct config_vip *vip = config_vip_by_id(s->node->config, service->vip);
	const struct ip *ip = service->forwarding == FORWARD_NAT ? &a->own : &vip->ip;

	s->problem[0] = 0;
	s->socket = (struct inet_key){ .protocol = service->protocol };
	if (ip->family)
		s->socket.local = inet_end_make(ip->family, ip->bytes,
						config_service_server_port(service));
	if (a->state == ADDRESS_PROBING)
		return SERVER_STARTING;
	if (a->state != ADDRESS_READY) {
		memcpy(s->problem, a->problem, sizeof(s->problem));
		return SERVER_UNABLE;
	}
	if (!service->port || !config_service_has_node(service, s->node->id))
		return SERVER_ONLY_DIRECTS;
	if (!prepare_forwarding(s, service, a))
		return SERVER_UNABLE;
	return s->was_looked_at && check_user(s, service) ? check_health(s, service) :
							    SERVER_STARTING;
}

void server_step(struct server *s, const struct config_service *service, const struct address *a)
{
	enum server_state state = judge(s, service, a);

	if (state != s->state && s->problem[0])
		log_warn("service", "%s: this node takes no part: %s", service->name, s->problem);
	else if (state != s->state && state == SERVER_READY)
		log_info("service", "%s: this node takes part", service->name);
	else if (s->state == SERVER_READY && state == SERVER_NOT_LISTENING)
		log_info("service", "%s: nothing listens on port %u of this node any more",
			 service->name, s->socket.local.port);
	s->state = state;
	s->revision = service->revision;
}
