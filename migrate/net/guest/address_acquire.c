/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/guest/address_acquire.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "cluster/config/config_job.h"
#include "common/cleanup.h"
#include "common/process/handle.h"
#include "migrate/net/guest/guest_net.h"
#include "common/net/neighbour.h"
#include "common/net/uplink.h"
#include "common/net/netns.h"
#include "wire/errors.h"

enum {
	RETRY_MS = 20,
	CONFIG_LAG_MS = 1000, /* until this node knows of a range that was just added */
	RELEASE_LAG_MS = 5000, /* until the address of a job that has just ended is free */
	PROBES = 4,
	ABANDONED_PROBES = 20, /* for the address of a job on a node that is down */
	PROBE_MS = 100,
	PATIENCE_MS = 20000, /* less than cfs run waits */
};

struct acquisition {
	struct service *svc;
	struct guest_address *a;
	address_acquired done;
	void *ctx;
	struct wire_cred user;
	struct wire_u32s groups;
	bool is_auto, is_move;
	uint8_t mac[MAC_LEN];
	struct job_ips wanted; /* of `auto`: only the families */
	size_t nr_done; /* of those */
	struct uplink uplink; /* of the last address in a->ips */
	struct ip tried; /* of `auto`: the last one that was taken; family 0: none */
	int probe_sock;
	unsigned probes;
	bool is_abandoned; /* the address that is being probed */
	uint64_t begun_at;
	uv_timer_t timer;
	char reason[REASON_MAX];
};

static void closed(uv_fs_t *req)
{
	uv_fs_req_cleanup(req);
	free(req);
}

void address_close_later(uv_loop_t *loop, int sock)
{
	uv_fs_t *req = sock < 0 ? NULL : malloc(sizeof(*req));

	if (req && !uv_fs_close(loop, req, sock, closed))
		return;
	free(req);
	cleanup_close_p(&sock);
}

static const char *own_name(struct service *svc)
{
	return service_node_name(svc, svc->conf.node_id);
}

static bool fits(struct service *svc, const struct ip *ip, struct uplink *ret_uplink,
		 char ret_reason[REASON_MAX])
{
	int r = uplink_find(ip, ret_uplink);

	if (r == -ENETUNREACH)
		snprintf(ret_reason, REASON_MAX,
			 "%s has no Ethernet link to the network of %s: choose another node",
			 own_name(svc), IP_TEXT(ip));
	else if (r)
		snprintf(ret_reason, REASON_MAX, "cannot read the routes of %s: %s", own_name(svc),
			 strerror(-r));
	return !r;
}

bool address_fits_node(struct service *svc, const struct job_ips *ips, char ret_reason[REASON_MAX])
{
	struct uplink uplink;

	for (size_t i = 0; i < ips->nr; i++)
		if (!fits(svc, &ips->v[i], &uplink, ret_reason))
			return false;
	return true;
}

/* ---- the end ---- */

static void finish(struct acquisition *q, bool ok)
{
	q->a->state = ok ? ADDRESS_ACTIVE : ADDRESS_UNUSED;
	address_close_later(q->svc->loop, q->probe_sock);
	q->done(q->ctx, ok ? NULL : q->reason);
	uv_close((uv_handle_t *)&q->timer, handle_free_owner);
}

/* Returns LAG_MS. */
__attribute__((format(printf, 3, 4))) static int explain(struct acquisition *q, int lag_ms,
							 const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(q->reason, sizeof(q->reason), fmt, ap);
	va_end(ap);
	return lag_ms;
}

static bool has_taken(const struct acquisition *q, int ms)
{
	return uv_now(q->svc->loop) - q->begun_at >= (uint64_t)ms;
}

static void fail_step(struct acquisition *q, const char *step, int error)
{
	explain(q, 0, "%s cannot %s: %s", own_name(q->svc), step, wire_error_text(error));
	finish(q, false);
}

/* ---- the link ---- */

static void entered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	if (status)
		fail_step(ctx, "put the job into its network namespace", status);
	else
		finish(ctx, true);
}

static void make_link(struct acquisition *q, struct guest *g)
{
	_cleanup_close_ int ns = guest_net_new();
	const char *step = "create a network namespace";
	int r = ns < 0 ? ns :
			 job_link_create(ns, &q->a->ips, q->is_move ? q->mac : NULL, &q->a->link,
					 &step);

	if (r) {
		fail_step(q, step, r);
		return;
	}
	r = jobctl_ask(g->jc, JOB_NETWORK, JOB_ARGS(.net_flags = JOB_NET_OWN_ADDRESS), ns, entered,
		       q);
	if (r)
		entered(q, r, NULL, -1);
}

/* ---- the choice: CHOSEN, ABANDONED, or for how long the reason may still go away ---- */

enum { CHOSEN = -1, ABANDONED = -2 };

/* A declared job keeps its address between two runs. */
static bool is_reserved(const struct acquisition *q, const struct ip *ip)
{
	return config_job_at(q->svc->config, ip, copy_id_parse(q->a->job)) != NULL;
}

/* Only nodes that are down claim IP. The leader frees the addresses of declared jobs. */
static bool is_abandoned(const struct config *c, const struct ip *ip)
{
	for (const struct config_claim *k = c->claims; k < c->claims + c->nr_claims; k++) {
		const struct config_node *node = config_node_by_id(c, k->node);

		if (!ip_compare(&k->ip, ip) &&
		    (!node || node->state != NODE_DOWN || copy_id_parse(k->job).job))
			return false;
	}
	return c->level >= CONFIG_ONE_HOLDER_LEVEL;
}

/* The old job may be cut off and alive, and ends if it is replaced. So not everybody may. */
static int check_claimed(struct acquisition *q, const struct config_claim *claim)
{
	const char *node = service_node_name(q->svc, claim->node);

	if (!is_abandoned(q->svc->config, &claim->ip) || is_reserved(q, &claim->ip) ||
	    has_taken(q, PATIENCE_MS - RELEASE_LAG_MS))
		return explain(
			q, RELEASE_LAG_MS,
			"%s is in use by a job on %s: end that job, or choose another address",
			IP_TEXT(&claim->ip), node);
	if (q->user.uid && q->user.uid != claim->uid)
		return explain(
			q, 0,
			"%s belongs to a job of user %u on %s, which is down: only that user "
			"or root can start another job at this address",
			IP_TEXT(&claim->ip), claim->uid, node);
	return ABANDONED;
}

static int check_named(struct acquisition *q, const struct ip *ip)
{
	const struct config_range *range = config_range_of(q->svc->config, ip);
	const struct config_claim *claim = config_claim_of(q->svc->config, ip, 0);
	const struct config_node *owner = config_node_at(q->svc->config, ip);

	if (q->is_move)
		return fits(q->svc, ip, &q->uplink, q->reason) ? CHOSEN : 0;
	if (!range)
		return explain(q, CONFIG_LAG_MS,
			       "%s is in no range for jobs: root can add one with cfs ip add",
			       IP_TEXT(ip));
	if (!config_range_allows(range, &q->user, &q->groups))
		return explain(q, CONFIG_LAG_MS,
			       "user %u may not use %s: root can allow that with cfs ip add",
			       q->user.uid, IP_TEXT(ip));
	if (!fits(q->svc, ip, &q->uplink, q->reason))
		return 0;
	if (uplink_reserves(&q->uplink, ip))
		return explain(q, 0, "%s is reserved for its whole network: choose another address",
			       IP_TEXT(ip));
	if (uplink_node_has(ip))
		return explain(q, 0, "%s is in use by %s itself: choose another address",
			       IP_TEXT(ip), own_name(q->svc));
	if (owner)
		return explain(q, 0, "%s is the address of %s: choose another address", IP_TEXT(ip),
			       owner->name);
	if (!claim && is_reserved(q, ip))
		return explain(q, CONFIG_LAG_MS,
			       "%s belongs to a declared job: remove that job, or choose another "
			       "address",
			       IP_TEXT(ip));
	return claim ? check_claimed(q, claim) : CHOSEN;
}

static bool is_candidate(const struct acquisition *q, const struct config_range *range,
			 struct uplink *ret_uplink)
{
	return config_range_allows(range, &q->user, &q->groups) &&
	       !uplink_find(&range->first, ret_uplink) &&
	       (!q->nr_done || ret_uplink->link.index == q->uplink.link.index);
}

/* Lowers *BEST to the first free address of RANGE after the one tried last. */
static void search_range(struct acquisition *q, const struct config_range *range,
			 const struct uplink *uplink, struct ip *best)
{
	struct ip ip = range->first;

	if (q->tried.family && ip_compare(&ip, &q->tried) <= 0) {
		ip = q->tried;
		ip_next(&ip);
	}
	for (; ip_compare(&ip, &range->last) <= 0 && ip_in_network(&ip, &uplink->network);
	     ip_next(&ip)) {
		if (config_claim_of(q->svc->config, &ip, 0) || uplink_reserves(uplink, &ip) ||
		    config_node_at(q->svc->config, &ip) || uplink_node_has(&ip) ||
		    is_reserved(q, &ip))
			continue;
		if (!best->family || ip_compare(&ip, best) < 0) {
			*best = ip;
			q->uplink = *uplink;
		}
		return;
	}
}

/* *RET_IP gets no family if the user has no range of this one here. */
static int choose_free(struct acquisition *q, int family, struct ip *ret_ip)
{
	const struct config *c = q->svc->config;
	bool has_range = false;
	struct uplink uplink;

	*ret_ip = (struct ip){ 0 };
	for (size_t i = 0; i < c->nr_ranges; i++) {
		if (c->ranges[i].first.family != family || !is_candidate(q, &c->ranges[i], &uplink))
			continue;
		has_range = true;
		search_range(q, &c->ranges[i], &uplink, ret_ip);
	}
	if (ret_ip->family || !has_range)
		return CHOSEN;
	q->tried = (struct ip){ 0 };
	return explain(
		q, RELEASE_LAG_MS,
		"all IPv%d addresses for user %u are in use: end a job, or let root add more "
		"with cfs ip add",
		family == AF_INET ? 4 : 6, q->user.uid);
}

/* ---- claim and probe ---- */

static void advance(uv_timer_t *timer);

static struct ip *current(const struct acquisition *q)
{
	return &q->a->ips.v[q->a->ips.nr - 1];
}

static void next_address(struct acquisition *q)
{
	q->nr_done++;
	q->tried = (struct ip){ 0 };
	uv_timer_start(&q->timer, advance, 0, 0);
}

/* The timer of guest_address.c releases its claim. */
static void address_is_taken(struct acquisition *q, bool try_again)
{
	q->tried = *current(q);
	q->a->ips.nr--;
	if (try_again && !has_taken(q, PATIENCE_MS))
		uv_timer_start(&q->timer, advance, RETRY_MS, 0);
	else
		finish(q, false);
}

static void probe(uv_timer_t *timer)
{
	struct acquisition *q = timer->data;
	uint8_t m[MAC_LEN];
	bool taken = neighbour_answered(q->probe_sock, current(q), m);
	int r;

	if (!taken && q->probes++ < (q->is_abandoned ? ABANDONED_PROBES : PROBES)) {
		r = neighbour_probe(q->probe_sock, &q->uplink.link, current(q));
		if (r)
			fail_step(q, "ask the LAN whether the address is in use", r);
		else
			uv_timer_start(timer, probe, PROBE_MS, 0);
		return;
	}
	address_close_later(q->svc->loop, TAKE_FD(q->probe_sock));
	if (!taken && q->is_abandoned) {
		if (is_abandoned(q->svc->config, current(q)))
			guest_address_release_abandoned(q->a, current(q));
		q->a->ips.nr--;
		uv_timer_start(timer, advance, PROBE_MS, 0);
		return;
	}
	if (!taken) {
		next_address(q);
		return;
	}
	explain(q, 0, "%s is in use by the host " MAC_FORMAT ": choose another address",
		IP_TEXT(current(q)), MAC_BYTES(m));
	address_is_taken(q, q->is_auto);
}

static void start_probing(struct acquisition *q)
{
	q->probes = 0;
	q->probe_sock = neighbour_listen(q->uplink.link.index, current(q)->family);
	if (q->probe_sock < 0)
		fail_step(q, "open a packet socket", q->probe_sock);
	else
		uv_timer_start(&q->timer, probe, 0, 0);
}

static void claimed(void *ctx, int status, const void *rep)
{
	struct acquisition *q = ctx;

	(void)rep;
	if (status == -EADDRINUSE) {
		explain(q, 0, "%s is in use by another job: see cfs ip list", IP_TEXT(current(q)));
		address_is_taken(q, !q->is_move);
	} else if (status == -EMLINK) {
		explain(q, 0, "the cluster has reached its limit of %u addresses: end a job first",
			CONFIG_CLAIMS_MAX);
		finish(q, false);
	} else if (status) {
		explain(q, 0, "%s cannot record the address %s in the cluster: %s: see cfs status",
			own_name(q->svc), IP_TEXT(current(q)), wire_error_text(status));
		finish(q, false);
	} else if (q->is_move) {
		next_address(q);
	} else {
		start_probing(q);
	}
}

static void retry_or_fail(struct acquisition *q, int lag_ms)
{
	if (has_taken(q, lag_ms))
		finish(q, false);
	else
		uv_timer_start(&q->timer, advance, RETRY_MS, 0);
}

static void take_address(struct acquisition *q)
{
	struct ip ip = q->wanted.v[q->nr_done];
	int r = q->is_auto ? choose_free(q, ip.family, &ip) : check_named(q, &ip);

	q->is_abandoned = r == ABANDONED;
	if (q->is_abandoned) {
		q->a->ips.v[q->a->ips.nr++] = ip;
		start_probing(q);
	} else if (r != CHOSEN) {
		retry_or_fail(q, r);
	} else if (!ip.family) {
		next_address(q);
	} else {
		q->a->ips.v[q->a->ips.nr++] = ip;
		r = guest_address_claim(q->a, &ip, claimed, q);
		if (r)
			claimed(q, r, NULL);
	}
}

static void advance(uv_timer_t *timer)
{
	struct acquisition *q = timer->data;
	struct guest *g = guest_address_guest(q->a);

	if (!g) {
		retry_or_fail(q, explain(q, 0, "the job ended before it had its address"));
	} else if (q->nr_done < q->wanted.nr) {
		take_address(q);
	} else if (!q->a->ips.nr) {
		q->nr_done = 0;
		retry_or_fail(q,
			      explain(q, CONFIG_LAG_MS,
				      "user %u has no range of addresses on a network of %s: root "
				      "can add one with cfs ip add",
				      q->user.uid, own_name(q->svc)));
	} else if (q->is_move && guest_addresses_are_deleting(q->svc) &&
		   !has_taken(q, RELEASE_LAG_MS)) {
		uv_timer_start(timer, advance, RETRY_MS, 0);
	} else {
		make_link(q, g);
	}
}

void address_acquire(struct guest *g, const struct address_wish *wish, address_acquired done,
		     void *ctx)
{
	struct job_ips wanted = { { { .family = AF_INET }, { .family = AF_INET6 } }, 2 };
	bool is_auto = !wish->mac && !strcmp(wish->addresses, "auto");
	struct guest_address *a;
	struct acquisition *q;

	if (!is_auto && job_ips_parse(wish->addresses, &wanted)) {
		done(ctx, "a job can have one IPv4 address and one IPv6 address");
		return;
	}
	q = malloc(sizeof(*q));
	a = q ? guest_address_new(g, wish->user.uid) : NULL;
	if (!a) {
		free(q);
		done(ctx, "out of memory");
		return;
	}
	*q = (struct acquisition){
		.svc = g->svc,
		.a = a,
		.done = done,
		.ctx = ctx,
		.user = { wish->user.uid, wish->user.gid },
		.groups = wish->groups,
		.is_auto = is_auto,
		.is_move = wish->mac != NULL,
		.wanted = wanted,
		.probe_sock = -1,
		.begun_at = uv_now(g->svc->loop),
	};
	if (wish->mac)
		memcpy(q->mac, wish->mac, MAC_LEN);
	uv_timer_init(g->svc->loop, &q->timer);
	q->timer.data = q;
	advance(&q->timer);
}
