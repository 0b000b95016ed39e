/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/director.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_address.h"
#include "cluster/lease/lease_choice.h"
#include "cluster/lease/liveness.h"
#include "common/by_id.h"
#include "common/bytes.h"
#include "common/hash.h"

enum {
	RETRY_MS = 500, /* a proposal that had no effect is made again */
	PATIENCE_MIN_MS = DIRECTOR_LEASE_MS + DIRECTOR_MARGIN_MS,
	PATIENCE_MAX_MS = 16 * PATIENCE_MIN_MS,
	SLOW_DAEMON_MS = 2000, /* for a silent cfs-vipd on a node that sends heartbeats */
	SHORT_TENURE_MS =
		1000, /* a director that was heard no longer than this doubles the patience */
	LONG_TENURE_MS = 30000, /* and one that was heard this long resets it */
	SETTLED_MS = 3000, /* a leader this old hands the addresses that it directs to others */
	PREFERRED_MS = 10000, /* for a newly preferred node to get ready */
};

void director_leader_release(struct director_leader *d)
{
	for (size_t i = 0; i < d->nr_members; i++)
		service_reports_release(&d->members[i].reports);
	free(d->members);
	free(d->grants);
	*d = (struct director_leader){ 0 };
}

/* Is a lease over that began at FROM_MS, or that an earlier leader may have granted? */
static bool has_ended(const struct director_view *view, uint64_t from_ms)
{
	return view->now_ms >=
	       MAX(from_ms, view->leader->since_ms) + DIRECTOR_LEASE_MS + DIRECTOR_MARGIN_MS;
}

static bool is_silent(const struct director_view *view, const struct director_member *m)
{
	return !m || view->now_ms >= MAX(m->heard_ms, view->leader->since_ms) + MEMBER_SILENT_MS;
}

/* A leader that has just stood still decides nothing before lease_leader_step() has noticed. */
static bool is_awake(const struct director_view *view)
{
	const struct lease_leader *l = view->leader;

	return l->leading && !l->ahead.node && view->now_ms <= l->last_ms + l->times.lease_ms / 3;
}

/* NULL without memory: what cannot be noted is neither granted nor proposed. */
static struct director_grant *grant_of(struct director_leader *d, const struct director_view *view,
				       const struct config_vip *vip)
{
	struct director_grant *g = BY_ID_ADD(d->grants, d->nr_grants, vip->id);

	if (g && g->epoch != vip->epoch)
		*g = (struct director_grant){ vip->id,	    g->patience_ms ?: PATIENCE_MIN_MS,
					      vip->epoch,   view->now_ms,
					      view->now_ms, .order = g->order };
	return g;
}

/* ---- reports ---- */

static void put_grant(struct wire_writer *w, const struct config_vip *vip, bool granted)
{
	wire_put_u32(w, &vip->id);
	wire_put_u64(w, &vip->epoch);
	wire_put_u8(w, &(uint8_t){ granted });
}

static void answer_director(struct director_grant *g, const struct director_view *view,
			    const struct config_vip *vip, const struct msg_service_report_req *req,
			    struct wire_writer *grants)
{
	bool is_later = req->instance == g->instance && req->serial > g->serial;

	if (g->is_ending) {
		g->is_released |= g->instance && is_later && !config_ids_have(&req->holds, vip->id);
		put_grant(grants, vip, false);
	} else if (view->sure && is_awake(view) &&
		   view->now_ms >= view->leader->no_grant_until_ms) {
		/*
		 * A report of another process may be a late one of a dead predecessor. Then the
		 * living process still has its lease, and nobody can release it early.
		 */
		bool is_only = !g->serial || req->instance == g->instance ||
			       has_ended(view, g->granted_ms);

		g->serial = req->instance == g->instance ? MAX(g->serial, req->serial) :
							   req->serial;
		g->instance = is_only ? req->instance : 0;
		g->granted_ms = view->now_ms;
		put_grant(grants, vip, true);
	}
}

int director_leader_hear(struct director_leader *d, const struct director_view *view, uint32_t node,
			 const struct msg_service_report_req *req, struct wire_writer *grants)
{
	const struct config *c = view->config;
	struct director_member *m = BY_ID_ADD(d->members, d->nr_members, node);
	int r = m ? service_reports_unpack(&req->reports, &m->reports) : -ENOMEM;

	if (r)
		return r;
	m->heard_ms = view->now_ms;
	for (size_t i = 0; i < m->reports.nr; i++)
		m->reports.v[i].node = node;
	for (const struct config_vip *vip = c->vips; vip < c->vips + c->nr_vips; vip++) {
		struct director_grant *g = vip->director == node ? grant_of(d, view, vip) : NULL;

		if (g)
			answer_director(g, view, vip, req, grants);
	}
	return grants->err;
}

static struct service_report report_of(const struct director_leader *d,
				       const struct director_view *view, uint32_t service,
				       uint32_t node)
{
	const struct director_member *m = BY_ID_FIND(d->members, d->nr_members, node);
	const struct service_report *last = m ? service_report_find(&m->reports, service, node) :
						NULL;
	struct service_report report = { .node = node, .service = service };

	if (last && !is_silent(view, m) && !lease_over(view->leader, node, view->now_ms))
		return *last;
	if (last) {
		memcpy(report.mac, last->mac, sizeof(report.mac));
		report.ip = last->ip;
	}
	report.state = lease_over(view->leader, node, view->now_ms) ? SERVER_DOWN : SERVER_SILENT;
	/* A node of the tree sends heartbeats only after it has heard of the service. */
	if (!last && liveness_of(view->leader, node, view->now_ms) == LIVENESS_ALIVE)
		report.state = SERVER_SILENT;
	return report;
}

void director_leader_list(const struct director_leader *d, const struct director_view *view,
			  const struct wire_u32s *vips, struct wire_writer *reports)
{
	const struct config *c = view->config;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		if (vips && !config_ids_have(vips, s->vip))
			continue;
		for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
			struct service_report report;

			if (!config_vip_has_member(c, config_vip_by_id(c, s->vip), n->id))
				continue;
			report = report_of(d, view, s->id, n->id);
			service_report_put(reports, &report);
		}
	}
}

/* ---- choosing ---- */

static bool has_fallen_silent(const struct director_leader *d, const struct director_view *view,
			      const struct director_grant *g, uint32_t node)
{
	const struct lease_leader *l = view->leader;
	const struct director_member *m = BY_ID_FIND(d->members, d->nr_members, node);
	const struct lease_peer *p = BY_ID_FIND(l->peers, l->nr_peers, node);
	uint64_t report_ms = MAX(MAX(m ? m->heard_ms : 0, g->named_ms), l->since_ms);
	/* A heartbeat may have left a moment after the last report of a node that died. */
	bool node_lives = p && p->heard && !p->leaving &&
			  p->heard_ms > report_ms + l->times.heartbeat_ms;

	return view->now_ms >= report_ms + MAX(g->patience_ms, node_lives ? SLOW_DAEMON_MS : 0);
}

static void adapt_patience(const struct director_leader *d, const struct director_view *view,
			   struct director_grant *g, const struct config_vip *vip)
{
	/* What a new leader takes for the time of the naming is only the time of its own start. */
	bool was_named_here = g->named_ms >= view->leader->since_ms + DIRECTOR_LEASE_MS;

	if (g->granted_ms >= g->named_ms + LONG_TENURE_MS)
		g->patience_ms = PATIENCE_MIN_MS;
	if (!vip->director || g->is_ending || g->has_doubled || !was_named_here ||
	    g->granted_ms >= g->named_ms + SHORT_TENURE_MS ||
	    !has_fallen_silent(d, view, g, vip->director))
		return;
	g->patience_ms = MIN(2 * g->patience_ms, PATIENCE_MAX_MS);
	g->has_doubled = true;
}

/* A candidate must have reported on every service of the address. A director may be behind. */
static bool is_fit(const struct director_leader *d, const struct director_view *view,
		   const struct director_grant *g, const struct config_vip *vip, uint32_t node)
{
	const struct director_member *m = BY_ID_FIND(d->members, d->nr_members, node);
	const struct config *c = view->config;
	bool directs = node == vip->director;

	if (!config_vip_may_direct(c, vip, node))
		return false;
	if (directs ? has_fallen_silent(d, view, g, node) :
		      is_silent(view, m) || !lease_leader_alive(view->leader, node, view->now_ms))
		return false;
	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		const struct service_report *report =
			m ? service_report_find(&m->reports, s->id, node) : NULL;

		if (s->vip == vip->id && (report ? !(report->flags & REPORT_CAN_DIRECT) : !directs))
			return false;
	}
	return true;
}

/* A service without a port has its connections at the director, so a handover would end them. */
static bool has_portless_service(const struct config *c, const struct config_vip *vip)
{
	for (size_t i = 0; i < c->nr_services; i++)
		if (c->services[i].vip == vip->id && !c->services[i].port)
			return true;
	return false;
}

/*
 * The node with the lowest rank directs. The leader is avoided, because the death of a director
 * that also leads costs an election on top of the lease.
 */
static uint64_t rank_of(const struct director_view *view, const struct director_grant *g,
			const struct config_vip *vip, const struct config_node *n)
{
	const struct lease_leader *l = view->leader;
	const struct config *c = view->config;
	bool directs = n->id == vip->director;
	bool leads = n->id == l->self && !vip->directors.n;
	bool stays = directs && view->now_ms >= g->order.until_ms;
	uint64_t order = 0;

	if (directs && (view->now_ms < l->since_ms + SETTLED_MS || has_portless_service(c, vip)))
		leads = false;
	while (order < vip->directors.n && vip->directors.v[order] != n->id)
		order++;
	for (size_t i = 0; !vip->directors.n && i < c->nr_vips; i++)
		order += c->vips[i].director == n->id;
	return (uint64_t)(n->use == NODE_DRAINED) << 34 | (uint64_t)leads << 33 |
	       (uint64_t)!stays << 32 | order;
}

static uint32_t choose(const struct director_leader *d, const struct director_view *view,
		       const struct director_grant *g, const struct config_vip *vip)
{
	const struct config *c = view->config;
	uint64_t lowest = UINT64_MAX;
	uint32_t chosen = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		uint64_t rank = rank_of(view, g, vip, n);

		if (rank < lowest && is_fit(d, view, g, vip, n->id)) {
			lowest = rank;
			chosen = n->id;
		}
	}
	return chosen;
}

/* A new list of directors outranks the director, until its first node directs or the time is up. */
static void follow_order(const struct director_view *view, struct director_order *order,
			 const struct config_vip *vip)
{
	const struct wire_u32s *list = &vip->directors;
	uint64_t hash = fnv_add(FNV_START, list->v, list->n * sizeof(list->v[0])) ?: 1;

	/* A new leader cannot tell a new list from an old one. */
	if (hash != order->hash && (order->hash || vip->epoch == VIP_FIRST_EPOCH))
		order->until_ms = view->now_ms + PREFERRED_MS;
	if (!list->n || list->v[0] == vip->director)
		order->until_ms = 0;
	order->hash = hash;
}

/* Is the node up, and has not said what keeps it from directing? */
static bool may_become_fit(const struct director_leader *d, const struct director_view *view,
			   const struct config_vip *vip, const struct config_node *n)
{
	const struct config *c = view->config;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (s->vip == vip->id && report_of(d, view, s->id, n->id).problem[0])
			return false;
	return n->use != NODE_DRAINED &&
	       liveness_of(view->leader, n->id, view->now_ms) == LIVENESS_ALIVE;
}

/* The leader would hand the address over as soon as such a node is ready. */
static bool may_another_become_fit(const struct director_leader *d,
				   const struct director_view *view, const struct config_vip *vip)
{
	const struct config *c = view->config;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (n->id != view->leader->self && config_vip_may_direct(c, vip, n->id) &&
		    may_become_fit(d, view, vip, n))
			return true;
	return false;
}

/* The members of a new address get ready in any order. */
static bool awaits_preferred(const struct director_leader *d, const struct director_view *view,
			     const struct director_grant *g, const struct config_vip *vip,
			     uint32_t chosen)
{
	if (vip->epoch != VIP_FIRST_EPOCH)
		return false;
	if (!vip->directors.n)
		return chosen == view->leader->self && view->now_ms < g->named_ms + PREFERRED_MS &&
		       may_another_become_fit(d, view, vip);
	if (view->now_ms >= g->order.until_ms)
		return false;
	for (uint32_t i = 0; i < vip->directors.n && vip->directors.v[i] != chosen; i++) {
		const struct config_node *n = config_node_by_id(view->config, vip->directors.v[i]);

		if (n && may_become_fit(d, view, vip, n))
			return true;
	}
	return false;
}

static bool may_replace(const struct director_view *view, const struct director_grant *g,
			const struct config_vip *vip)
{
	bool is_vacant = !vip->director && vip->epoch != VIP_FIRST_EPOCH;

	if (g->proposed_ms && view->now_ms < g->proposed_ms + RETRY_MS)
		return false;
	return is_vacant || has_ended(view, g->is_released ? 0 : g->granted_ms);
}

size_t director_leader_tick(struct director_leader *d, const struct director_view *view,
			    struct cmd_vip_direct ret_commands[CONFIG_VIPS_MAX])
{
	const struct config *c = view->config;
	size_t nr = 0;

	for (size_t i = d->nr_grants; i--;)
		if (!config_vip_by_id(c, d->grants[i].vip))
			BY_ID_REMOVE(d->grants, d->nr_grants, d->grants[i].vip);
	if (!is_awake(view))
		return 0;
	for (const struct config_vip *vip = c->vips; vip < c->vips + c->nr_vips; vip++) {
		struct director_grant *g = grant_of(d, view, vip);
		uint32_t chosen;

		if (!g)
			continue;
		adapt_patience(d, view, g, vip);
		follow_order(view, &g->order, vip);
		chosen = choose(d, view, g, vip);
		if (awaits_preferred(d, view, g, vip, chosen))
			continue;
		if (chosen == vip->director && (!g->is_ending || !chosen))
			continue;
		g->is_ending = true;
		if (!may_replace(view, g, vip))
			continue;
		g->proposed_ms = view->now_ms;
		ret_commands[nr++] = (struct cmd_vip_direct){ vip->id, vip->epoch, chosen };
	}
	return nr;
}

/* ---- the member's side ---- */

void director_holder_report(struct director_holder *h, uint64_t now_ms,
			    struct msg_service_report_req *req)
{
	h->sent_ms = now_ms;
	req->instance = h->instance;
	req->serial = ++h->serial;
	req->holds.n = 0;
	for (size_t i = 0; i < ARRAY_LEN(h->leases); i++)
		if (now_ms < h->leases[i].until_ms)
			req->holds.v[req->holds.n++] = h->leases[i].vip;
}

/* The place of VIP's lease, or else of the lease that ended first. */
static struct director_lease *place_for(struct director_holder *h, uint32_t vip)
{
	struct director_lease *oldest = h->leases;

	for (struct director_lease *l = h->leases; l < h->leases + ARRAY_LEN(h->leases); l++) {
		if (l->vip == vip)
			return l;
		if (l->until_ms < oldest->until_ms)
			oldest = l;
	}
	return oldest;
}

void director_holder_answered(struct director_holder *h, const struct wire_blob *grants)
{
	struct wire_reader r = { grants->p, (const uint8_t *)grants->p + grants->len };
	struct director_lease lease;
	uint8_t granted;

	while (!wire_get_u32(&r, &lease.vip) && !wire_get_u64(&r, &lease.epoch) &&
	       !wire_get_u8(&r, &granted)) {
		lease.until_ms = granted ? h->sent_ms + DIRECTOR_LEASE_MS : 0;
		*place_for(h, lease.vip) = lease;
	}
}

uint64_t director_holder_until(const struct director_holder *h, const struct config_vip *vip)
{
	for (size_t i = 0; i < ARRAY_LEN(h->leases); i++)
		if (h->leases[i].vip == vip->id && h->leases[i].epoch == vip->epoch)
			return h->leases[i].until_ms;
	return 0;
}

size_t director_holder_count(const struct director_holder *h, uint64_t now_ms)
{
	size_t nr = 0;

	for (size_t i = 0; i < ARRAY_LEN(h->leases); i++)
		nr += now_ms < h->leases[i].until_ms;
	return nr;
}
