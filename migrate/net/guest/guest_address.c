/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/guest/guest_address.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "cluster/config/config_address.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/deputy/restart.h"
#include "migrate/net/guest/guest_net.h"
#include "migrate/process/tell_user.h"

enum {
	TICK_MS = 100,
	IDLE_TICK_MS = 1000,
	MESSAGE_MS = 500, /* for a job to pass its last message on to its user */
	DELIVER_MS = 30000,
	REPEATS = 2, /* of an announcement, in case one is lost */
	RETURN_REPEATS = 20, /* until a node that has returned has muted its replaced jobs */
};

struct guest_addresses {
	struct guest_address *list;
	uv_timer_t timer;
	bool adopted, ordering;
	struct {
		char job[JOB_ID_MAX];
		struct ip ip;
	} renewed; /* the claim that is being ordered */
	size_t nr_down; /* nodes, at the last tick */
};

static void tick(uv_timer_t *timer);

static struct guest_address *add(const struct guest *g, uint32_t uid)
{
	struct guest_addresses *all = g->svc->addresses;
	struct guest_address *a = calloc(1, sizeof(*a));

	if (!a)
		return NULL;
	*a = (struct guest_address){ .svc = g->svc, .job_pid = g->job.root, .uid = uid };
	snprintf(a->job, sizeof(a->job), "%s", g->job.id);
	LL_PREPEND(all->list, a);
	return a;
}

struct guest_address *guest_address_new(const struct guest *g, uint32_t uid)
{
	uv_timer_start(&g->svc->addresses->timer, tick, TICK_MS, TICK_MS);
	return add(g, uid);
}

/* The link outlives cfs-migrated, and tells all but the user. */
static struct guest_address *adopt(const struct guest *g)
{
	_cleanup_close_ int ns = guest_net_open(g);
	const struct config_claim *claim;
	struct guest_address *a;
	struct job_link *link;

	if (ns < 0 || job_link_open(ns, &link))
		return NULL;
	claim = config_claim_of(g->svc->config, &link->ips.v[0], 0);
	a = add(g, claim ? claim->uid : 0);
	if (!a) {
		job_link_close(link);
		return NULL;
	}
	a->state = ADDRESS_ACTIVE;
	a->link = link;
	a->ips = link->ips;
	return a;
}

struct guest_address *guest_address_of(const struct guest *g)
{
	struct guest_address *a;

	if (!g || !g->svc->addresses)
		return NULL;
	LL_FOREACH(g->svc->addresses->list, a)
		if (a->job_pid == g->job.root && !strcmp(a->job, g->job.id))
			return a->state == ADDRESS_ACTIVE ? a : NULL;
	return adopt(g);
}

bool guest_has_address(const struct guest *g)
{
	return guest_address_of(g) != NULL;
}

struct guest *guest_address_guest(const struct guest_address *a)
{
	struct guest *g = guest_by_id(a->svc, a->job);

	return g && g->job.root == a->job_pid ? g : NULL;
}

void guest_address_serve(struct guest_address *a)
{
	int r;

	if (a->is_replaced)
		return;
	r = job_link_unmute(a->link);
	if (r && !a->wants_unmute)
		log_error("migrate", "job %s cannot use its address %s: %s", a->job,
			  JOB_IPS_TEXT(&a->ips), strerror(-r));
	a->wants_unmute = r != 0;
	a->announcements = REPEATS;
	job_link_announce(a->link);
}

/* ---- links ---- */

bool guest_addresses_are_deleting(const struct service *svc)
{
	const struct guest_address *a;

	LL_FOREACH(svc->addresses->list, a)
		if (a->state != ADDRESS_ACQUIRING && !a->deliver_until &&
		    (a->state != ADDRESS_ACTIVE || !guest_address_guest(a)))
			return true;
	return false;
}

/* [worker] */
static void delete_link(uv_work_t *work)
{
	const struct guest_address *a = work->data;

	if (a->link)
		job_link_delete(a->link);
}

static void link_deleted(uv_work_t *work, int status)
{
	struct guest_address *a = work->data;

	(void)status;
	LL_DELETE(a->svc->addresses->list, a);
	free(a);
}

/* What a job wrote just before its end must still arrive. A muted link delivers nothing. */
static bool still_delivers(struct guest_address *a)
{
	uint64_t now = uv_now(a->svc->loop);

	if (a->state != ADDRESS_ACTIVE || a->link->is_muted || !job_link_is_up(a->link) ||
	    job_link_undelivered(a->link) <= 0)
		return false;
	a->deliver_until = a->deliver_until ?: now + DELIVER_MS;
	return now < a->deliver_until;
}

static void tend(struct guest_address *a)
{
	if (a->state == ADDRESS_ACQUIRING || a->state == ADDRESS_DELETING)
		return;
	if (a->state == ADDRESS_ACTIVE && guest_address_guest(a)) {
		if (a->kill_at && uv_now(a->svc->loop) >= a->kill_at) {
			a->kill_at = 0;
			guest_kill(guest_address_guest(a));
		} else if (a->wants_unmute) {
			guest_address_serve(a);
		} else if (a->announcements) {
			a->announcements--;
			job_link_announce(a->link);
		}
	} else if (!still_delivers(a)) {
		a->state = ADDRESS_DELETING;
		a->work.data = a;
		uv_queue_work(a->svc->loop, &a->work, delete_link, link_deleted);
	}
}

static bool is_node_side(void *ctx, int link)
{
	const struct guest_addresses *all = ctx;
	const struct guest_address *a;

	LL_FOREACH(all->list, a)
		if (a->link && a->link->node_side == link)
			return true;
	return false;
}

/* ---- claims ---- */

static uint32_t cpid_of(const struct guest_address *a)
{
	const struct guest *g = guest_address_guest(a);

	return g && g->running ? g->cpid : 0;
}

int guest_address_claim(const struct guest_address *a, const struct ip *ip, rpc_done done,
			void *ctx)
{
	struct cmd_address_claim cmd = {
		config_ip_blob(ip), a->svc->conf.node_id, a->job, cpid_of(a), a->uid,
		service_random()
	};

	return service_order(a->svc, CMD_address_claim, &cmd, done, ctx);
}

/* After a failure the next tick finds the same difference. */
static void ordered(void *ctx, int status, const void *rep)
{
	struct guest_addresses *all = ctx;

	(void)status;
	(void)rep;
	all->ordering = false;
}

void guest_address_release_earlier(const struct guest *g)
{
	const uint64_t key = restart_id_key(g->job.id);
	struct service *svc = g->svc;

	for (size_t i = 0; key && i < svc->config->nr_claims; i++) {
		const struct config_claim *claim = &svc->config->claims[i];
		const struct config_node *node = service_node(svc, claim->node);
		struct cmd_address_release cmd = { claim->node, claim->serial };

		/* A node that is up releases its claim when it has deleted the link. */
		if (restart_id_key(claim->job) == key && node && node->state != NODE_UP)
			service_order(svc, CMD_address_release, &cmd, ordered, svc->addresses);
	}
}

void guest_address_release_abandoned(const struct guest_address *a, const struct ip *ip)
{
	struct service *svc = a->svc;

	for (size_t i = 0; i < svc->config->nr_claims; i++) {
		const struct config_claim *claim = &svc->config->claims[i];
		struct cmd_address_release cmd = { claim->node, claim->serial };

		if (ip_compare(&claim->ip, ip))
			continue;
		log_warn("migrate",
			 "job %s takes the address %s from job %s, which does not answer and whose "
			 "node %s is down",
			 a->job, IP_TEXT(ip), claim->job, service_node_name(svc, claim->node));
		service_order(svc, CMD_address_release, &cmd, ordered, svc->addresses);
	}
}

static bool is_needed(const struct guest_addresses *all, const struct config_claim *claim)
{
	const struct guest_address *a;

	LL_FOREACH(all->list, a)
		for (size_t i = 0; i < a->ips.nr; i++)
			if (!ip_compare(&a->ips.v[i], &claim->ip) && !strcmp(a->job, claim->job))
				return true;
	return false;
}

/* Returns true if it has sent a command. */
static bool release_one(struct service *svc)
{
	for (size_t i = 0; i < svc->config->nr_claims; i++) {
		const struct config_claim *claim = &svc->config->claims[i];
		struct cmd_address_release cmd = { claim->node, claim->serial };

		if (claim->node == svc->conf.node_id && !is_needed(svc->addresses, claim))
			return !service_order(svc, CMD_address_release, &cmd, ordered,
					      svc->addresses);
	}
	return false;
}

/*
 * The claim lacks the pid until the job runs. It is missing if the configuration was restored, or
 * if the job was replaced while this node was down.
 */
static bool should_renew(const struct guest_address *a, const struct ip *ip)
{
	const struct config *c = a->svc->config;
	const struct config_claim *own = config_claim_of(c, ip, a->svc->conf.node_id);

	return cpid_of(a) && !a->is_replaced && (!own || own->cpid != cpid_of(a)) &&
	       config_range_of(c, ip);
}

/* Only the cluster's refusal proves that another job has the address: our configuration may lag. */
static void renewed(void *ctx, int status, const void *rep)
{
	struct service *svc = ctx;
	struct guest_addresses *all = svc->addresses;
	struct guest *g = status == -EADDRINUSE ? guest_by_id(svc, all->renewed.job) : NULL;
	struct guest_address *a = guest_address_of(g);

	ordered(all, status, rep);
	if (!a || a->is_replaced)
		return;
	a->is_replaced = true;
	a->announcements = 0;
	job_link_mute(a->link);
	job_link_leave(a->link);
	tell_user("migrate", guest_first_process(g),
		  "the job is killed, because its address %s was given away while %s was down",
		  IP_TEXT(&all->renewed.ip), service_node_name(svc, svc->conf.node_id));
	a->kill_at = uv_now(svc->loop) + MESSAGE_MS;
}

static bool renew(const struct guest_address *a, const struct ip *ip)
{
	struct guest_addresses *all = a->svc->addresses;

	memcpy(all->renewed.job, a->job, sizeof(a->job));
	all->renewed.ip = *ip;
	return !guest_address_claim(a, ip, renewed, a->svc);
}

static bool renew_one(struct guest_addresses *all)
{
	const struct guest_address *a;

	LL_FOREACH(all->list, a)
		for (size_t i = 0; i < a->ips.nr && a->state == ADDRESS_ACTIVE; i++)
			if (should_renew(a, &a->ips.v[i]))
				return renew(a, &a->ips.v[i]);
	return false;
}

/* A replaced job on a node that has returned may have answered for an address for a moment. */
static void announce_after_return(struct service *svc)
{
	struct guest_addresses *all = svc->addresses;
	struct guest_address *a;
	size_t nr_down = 0;

	for (size_t i = 0; i < svc->config->nr_nodes; i++)
		nr_down += svc->config->nodes[i].state == NODE_DOWN;
	LL_FOREACH(all->list, a)
		if (nr_down < all->nr_down && a->state == ADDRESS_ACTIVE && !a->link->is_muted &&
		    config_claim_of(svc->config, &a->ips.v[0], svc->conf.node_id))
			a->announcements = RETURN_REPEATS;
	all->nr_down = nr_down;
}

static void tick(uv_timer_t *timer)
{
	struct service *svc = timer->data;
	struct guest_addresses *all = svc->addresses;
	struct guest_address *a;
	const struct guest *g;

	if (svc->adopting)
		return;
	if (!all->adopted) {
		LL_FOREACH(svc->guests, g)
			guest_address_of(g);
		job_links_sweep(is_node_side, all);
		all->adopted = true;
	}
	announce_after_return(svc);
	LL_FOREACH(all->list, a)
		tend(a);
	if (!all->ordering)
		all->ordering = release_one(svc) || renew_one(all);
	uv_timer_set_repeat(timer, all->list || all->ordering ? TICK_MS : IDLE_TICK_MS);
}

void guest_addresses_start(struct service *svc)
{
	svc->addresses = calloc(1, sizeof(*svc->addresses));
	if (!svc->addresses)
		abort();
	uv_timer_init(svc->loop, &svc->addresses->timer);
	svc->addresses->timer.data = svc;
	uv_timer_start(&svc->addresses->timer, tick, TICK_MS, TICK_MS);
}
