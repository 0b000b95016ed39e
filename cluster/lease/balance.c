/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/balance.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/config/config_spread.h"
#include "cluster/lease/placement.h"
#include "common/cleanup.h"

enum {
	FULL_PERCENT = 85,  /* A disk gives copies away from here on, */
	ROOMY_PERCENT = 70, /* and takes them up to here. */
	IDLE_LOAD = 10,	    /* Each filesystem counts for so many requests more, so that idle ones are spread by their number. */
	BUSY_LOAD = 100,
	LOCAL_PERCENT = 80,
	GAIN_PERCENT = 80,
	GAP_MS = 3000, /* Who was not asked for so long has not led meanwhile. */
};

#define RESERVE_MAX (UINT64_C(2) << 30)

/* ---- usages ---- */

static int compare_usages(const void *a_, const void *b_)
{
	const struct wire_usage *a = a_, *b = b_;

	return a->fs != b->fs ? (a->fs > b->fs) - (a->fs < b->fs) : (a->node > b->node) - (a->node < b->node);
}

int usages_unpack(const struct wire_blob *rows, struct usages *ret_all)
{
	struct wire_reader r = { rows->p, (const uint8_t *)rows->p + rows->len };
	/* A row takes more than half as many bytes as it does memory. */
	_cleanup_free_ struct wire_usage *v = malloc(2 * (size_t)rows->len + sizeof(*v));
	size_t nr = 0;

	if (!v)
		return -ENOMEM;
	while (r.p != r.end)
		if (wire_get_usage(&r, &v[nr++]) < 0)
			return -EBADMSG;
	qsort(v, nr, sizeof(*v), compare_usages);
	*ret_all = (struct usages){ TAKE_PTR(v), nr };
	return 0;
}

const struct wire_usage *usages_find(const struct usages *all, uint32_t fs, uint32_t node)
{
	return all->nr ? bsearch(&(struct wire_usage){ .node = node, .fs = fs }, all->v, all->nr, sizeof(*all->v), compare_usages) : NULL;
}

const struct wire_usage *usages_of_disks(const struct usages *all, const struct config_node *n, enum disk_class disk_class)
{
	if (!config_node_has_class(n, disk_class))
		return NULL;
	return (disk_class ? usages_find(all, USAGE_OF_CLASS(disk_class), n->id) : NULL) ?: usages_find(all, 0, n->id);
}

unsigned usages_nr_disks(const struct usages *all, const struct config_node *n, enum disk_class disk_class)
{
	const struct wire_usage *u = usages_of_disks(all, n, disk_class);

	if (!u || !u->size || n->state != NODE_UP || n->use != NODE_STORES)
		return 0;
	return (unsigned)MIN(u->files ?: 1, UINT8_MAX);
}

uint64_t usages_free(const struct usages *all, const struct config_node *n, enum disk_class disk_class)
{
	const struct wire_usage *u = usages_of_disks(all, n, disk_class);

	return u && u->size > u->bytes ? u->size - u->bytes : 0;
}

/* A replica lies on one disk, and the emptiest has at least the average. */
bool usages_has_room(const struct usages *all, const struct config_node *n, enum disk_class disk_class, uint64_t bytes)
{
	const unsigned nr_disks = usages_nr_disks(all, n, disk_class);
	const uint64_t room = nr_disks && !n->disk_full ? usages_free(all, n, disk_class) / nr_disks : 0;

	return room > bytes && room - bytes > MIN(usages_of_disks(all, n, disk_class)->size / nr_disks / 10, RESERVE_MAX);
}

uint32_t usages_find_target(const struct usages *all, const struct placement *p, const struct config_fs *fs, uint32_t from,
			    uint64_t bytes, unsigned mates)
{
	uint64_t most = 0;
	uint32_t best = 0;

	for (size_t i = 0; i < p->c->nr_nodes; i++) {
		const struct config_node *n = &p->c->nodes[i];
		const uint64_t room = usages_free(all, n, config_fs_class(fs)) / (p->nodes[i].copies + 1);

		if (room > most && !p->nodes[i].making && !config_fs_occupies(p->c, fs, n->id) &&
		    config_rack_mates(p->c, fs, n->id, from) <= mates && usages_has_room(all, n, config_fs_class(fs), bytes)) {
			most = room;
			best = n->id;
		}
	}
	return best;
}

/* ---- the cluster as it would be after the moves so far ---- */

struct host {
	const struct config_node *n;
	uint64_t load, served, used, size; /* size 0: not known */
};

struct guest {
	const struct config_fs *fs;
	const struct wire_usage *u; /* NULL: it is left alone */
};

struct plan {
	const struct config *c;
	struct host *hosts;
	struct guest *guests;
	struct balance_move *moves;
	size_t nr, max;
};

static struct host *host_of(const struct plan *p, uint32_t node)
{
	const struct config_node *n = config_node_by_id(p->c, node);

	return n ? &p->hosts[n - p->c->nodes] : NULL;
}

static uint64_t weight_of(const struct host *h)
{
	return h->load + h->served * IDLE_LOAD;
}

static unsigned percent_used(const struct host *h, uint64_t more)
{
	return h->size < 100 ? 0 : (unsigned)((h->used + more) / (h->size / 100));
}

static void survey(struct plan *p, const struct placement *where, const struct usages *all)
{
	for (size_t i = 0; i < p->c->nr_nodes; i++) {
		const struct wire_usage *disk = usages_find(all, 0, p->c->nodes[i].id);

		p->hosts[i] = (struct host){ .n = &p->c->nodes[i], .used = disk ? disk->bytes : 0, .size = disk ? disk->size : 0 };
	}
	for (size_t i = 0; i < p->c->nr_fs; i++) {
		const struct config_fs *fs = &p->c->fs[i];
		const struct wire_usage *u = usages_find(all, fs->id, fs->server);
		struct host *h = fs->is_data ? NULL : host_of(p, fs->want ? fs->want : fs->server);

		p->guests[i] = (struct guest){ fs, h && placement_is_settled(where, fs) ? u : NULL };
		if (h) {
			h->served++;
			h->load += u ? u->load : 0;
		}
	}
}

static bool can_take_copy(const struct host *h, const struct guest *g)
{
	if (h->n->state != NODE_UP || h->n->use != NODE_STORES || h->n->disk_full || !h->size || config_fs_is_member(g->fs, h->n->id))
		return false;
	return !g->fs->chosen && config_node_has_class(h->n, config_fs_class(g->fs)) && g->fs->nr_members < CONFIG_MEMBERS_MAX && percent_used(h, g->u->bytes) <= ROOMY_PERCENT;
}

static bool can_serve(const struct host *h, const struct guest *g)
{
	return h->n->id != g->fs->server && site_quorum_allows(h->n->site_quorum) &&
	       (config_fs_is_member(g->fs, h->n->id) || can_take_copy(h, g));
}

/* The caller writes the reason. */
static struct balance_move *add_move(struct plan *p, enum balance_why why, const struct guest *g, const struct host *from,
				     const struct host *to)
{
	p->moves[p->nr] = (struct balance_move){ why, g->fs->id, from->n->id, to->n->id };
	return &p->moves[p->nr++];
}

static void note_served_by(struct plan *p, struct guest *g, struct host *to)
{
	struct host *from = host_of(p, g->fs->server);

	from->served--;
	from->load -= g->u->load;
	to->served++;
	to->load += g->u->load;
	to->used += config_fs_is_member(g->fs, to->n->id) ? 0 : g->u->bytes;
	g->u = NULL;
}

/* ---- disk ---- */

static struct host *roomiest_for(const struct plan *p, const struct guest *g, uint32_t from)
{
	const unsigned mates = config_rack_mates(p->c, g->fs, from, 0);
	struct host *best = NULL;

	for (struct host *h = p->hosts; h < p->hosts + p->c->nr_nodes; h++)
		if (can_take_copy(h, g) && config_rack_mates(p->c, g->fs, h->n->id, from) <= mates &&
		    (!best || percent_used(h, g->u->bytes) < percent_used(best, g->u->bytes)))
			best = h;
	return best;
}

/* The largest copy that fits elsewhere goes. One of less than a hundredth of the disk is not worth it. */
static bool relieve_disk(struct plan *p, struct host *from)
{
	struct guest *best = NULL;
	struct host *to;

	for (struct guest *g = p->guests; g < p->guests + p->c->nr_fs; g++) {
		if (!g->u || !config_fs_is_member(g->fs, from->n->id) || g->u->bytes < from->size / 100)
			continue;
		if ((!best || g->u->bytes > best->u->bytes) && roomiest_for(p, g, from->n->id))
			best = g;
	}
	if (!best)
		return false;
	to = roomiest_for(p, best, from->n->id);
	snprintf(add_move(p, BALANCE_DISK, best, from, to)->reason, BALANCE_REASON_MAX, "The disk of %s is %u %% full, and that of %s will be %u %% with this copy.",
		 from->n->name, percent_used(from, 0), to->n->name, percent_used(to, best->u->bytes));
	from->used -= best->u->bytes < from->used ? best->u->bytes : from->used;
	to->used += best->u->bytes;
	best->u = NULL;
	return true;
}

/* ---- locality ---- */

static bool has_one_caller(const struct guest *g)
{
	return g->u->load >= BUSY_LOAD && g->u->caller_percent >= LOCAL_PERCENT;
}

static void follow_caller(struct plan *p, struct guest *g)
{
	struct host *from = host_of(p, g->fs->server), *to = host_of(p, g->u->caller);

	if (!has_one_caller(g) || !to || !can_serve(to, g))
		return;
	if ((weight_of(to) + g->u->load + IDLE_LOAD) * GAIN_PERCENT > weight_of(from) * 100)
		return;
	snprintf(add_move(p, BALANCE_LOCALITY, g, from, to)->reason, BALANCE_REASON_MAX, "%u %% of its %" PRIu32 " requests a second come from %s.",
		 g->u->caller_percent, g->u->load, to->n->name);
	note_served_by(p, g, to);
}

/* ---- load ---- */

/* What the busier of the two has afterwards; a node that needs a copy first comes last. UINT64_MAX: too little is gained. */
static uint64_t cost_of(const struct guest *g, const struct host *from, const struct host *to)
{
	uint64_t weight = g->u->load + IDLE_LOAD, here = weight_of(from) - weight, there = weight_of(to) + weight;

	if (there * 100 >= weight_of(from) * GAIN_PERCENT || !can_serve(to, g))
		return UINT64_MAX;
	/* One that carries next to nothing of a busy node's load would be moved for no gain. */
	if (from->load >= BUSY_LOAD && weight * 20 < weight_of(from))
		return UINT64_MAX;
	return (uint64_t)!config_fs_is_member(g->fs, to->n->id) << 62 | (here > there ? here : there) << 20 | (to->served & 0xfffff);
}

static void explain_load(struct balance_move *m, const struct guest *g, const struct host *from, const struct host *to)
{
	if (from->load >= from->served * IDLE_LOAD)
		snprintf(m->reason, sizeof(m->reason), "%s answers %" PRIu64 " requests a second, %" PRIu32 " of them for this filesystem, and %s only %" PRIu64 ".",
			 from->n->name, from->load, g->u->load, to->n->name, to->load);
	else
		snprintf(m->reason, sizeof(m->reason), "%s serves %" PRIu64 " filesystems, and %s serves %" PRIu64 ".",
			 from->n->name, from->served, to->n->name,
			 to->served);
}

static bool relieve_server(struct plan *p, struct host *from)
{
	uint64_t least = UINT64_MAX;
	struct guest *best = NULL;
	struct host *to = NULL;

	for (struct guest *g = p->guests; g < p->guests + p->c->nr_fs; g++) {
		if (!g->u || g->fs->server != from->n->id || (has_one_caller(g) && g->u->caller == from->n->id))
			continue;
		for (struct host *h = p->hosts; h < p->hosts + p->c->nr_nodes; h++) {
			uint64_t cost = cost_of(g, from, h);

			/* Among equals the youngest goes, so the root stays where it is. */
			if (cost <= least && cost != UINT64_MAX) {
				least = cost;
				best = g;
				to = h;
			}
		}
	}
	if (!best)
		return false;
	explain_load(add_move(p, BALANCE_LOAD, best, from, to), best, from, to);
	note_served_by(p, best, to);
	return true;
}

/* The busiest node that has not been found without a remedy, which DONE marks. */
static void relieve_servers(struct plan *p, bool *done)
{
	while (p->nr < p->max) {
		struct host *from = NULL;

		for (size_t i = 0; i < p->c->nr_nodes; i++)
			if (!done[i] && p->hosts[i].served > 1 && (!from || weight_of(&p->hosts[i]) > weight_of(from)))
				from = &p->hosts[i];
		if (!from)
			return;
		done[from - p->hosts] = !relieve_server(p, from);
	}
}

/* ---- the plan ---- */

int balance_plan(const struct config *c, const struct usages *all, struct balance_move *ret_moves, size_t max)
{
	_cleanup_free_ struct host *hosts = calloc(c->nr_nodes + 1, sizeof(*hosts));
	_cleanup_free_ struct guest *guests = calloc(c->nr_fs + 1, sizeof(*guests));
	_cleanup_free_ bool *done = calloc(c->nr_nodes + 1, sizeof(*done));
	struct plan p = { c, hosts, guests, ret_moves, 0, max };
	PLACEMENT_SCOPE(where);

	if (!hosts || !guests || !done || placement_init(&where, c, NULL, NULL, NULL) < 0)
		return -ENOMEM;
	survey(&p, &where, all);
	for (struct host *h = hosts; h < hosts + c->nr_nodes; h++)
		while (p.nr < max && percent_used(h, 0) >= FULL_PERCENT && relieve_disk(&p, h))
			;
	for (struct guest *g = guests; g < guests + c->nr_fs && p.nr < max; g++)
		if (g->u)
			follow_caller(&p, g);
	relieve_servers(&p, done);
	return (int)p.nr;
}

const struct config_fs *balance_unsettled(const struct config *c)
{
	PLACEMENT_SCOPE(where);

	if (placement_init(&where, c, NULL, NULL, NULL) < 0)
		return c->fs;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (!c->fs[i].is_data && !placement_is_settled(&where, &c->fs[i]))
			return &c->fs[i];
	return NULL;
}

/* ---- by itself ---- */

enum { RESTING = sizeof(((struct balancer *)0)->resting) / sizeof(((struct balancer *)0)->resting[0]) };

static bool rests(const struct balancer *b, uint32_t fs, uint64_t now_ms)
{
	for (size_t i = 0; i < RESTING; i++)
		if (b->resting[i].fs == fs && now_ms < b->resting[i].until_ms)
			return true;
	return false;
}

/* The move that was proposed before, if it still is; else the first whose filesystem does not rest. */
static const struct balance_move *choose(const struct balancer *b, const struct balance_move *moves, int nr, uint64_t now_ms)
{
	const struct balance_move *first = NULL;

	for (int i = nr; i-- > 0;) {
		if (moves[i].fs == b->fs && moves[i].to == b->to)
			return &moves[i];
		if (!rests(b, moves[i].fs, now_ms))
			first = &moves[i];
	}
	return first;
}

bool balancer_step(struct balancer *b, const struct config *c, const struct usages *all, uint64_t now_ms, struct balance_move *ret_move)
{
	struct balance_move moves[RESTING + 1];
	int nr = c->auto_balance && !balance_unsettled(c) ? balance_plan(c, all, moves, RESTING + 1) : 0;
	const struct balance_move *m = choose(b, moves, nr, now_ms);

	if (!m || m->fs != b->fs || m->to != b->to || now_ms > b->last_ms + GAP_MS)
		b->since_ms = now_ms;
	b->last_ms = now_ms;
	b->fs = m ? m->fs : 0;
	b->to = m ? m->to : 0;
	if (!m || now_ms < b->since_ms + BALANCE_STEADY_MS)
		return false;
	b->resting[b->nr_made % RESTING].fs = m->fs;
	b->resting[b->nr_made++ % RESTING].until_ms = now_ms + BALANCE_REST_MS;
	b->fs = 0;
	*ret_move = *m;
	return true;
}
