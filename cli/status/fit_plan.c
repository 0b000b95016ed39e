/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Plays a configuration through on the disks as they are now. Objects that must move leave their
 * disks first. Then each replica that needs a new place gets one disk, and at last those objects
 * are dealt over the space that is left.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/lib/units.h"
#include "cli/status/fit.h"
#include "cluster/config/config_spread.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/disk/reserve.h"
#include "fs/objects/space.h"
#include "fs/quota/room.h"

struct disk {
	uint32_t node;
	enum disk_class disk_class;
	bool is_retired;
	uint64_t size, free;
	uint64_t freed; /* by objects that leave; others can always take that space */
};

/* Of a filesystem or a data volume. */
struct load {
	struct disk *disks[CONFIG_MEMBERS_MAX]; /* by member; NULL: it has no replica that works */
	uint64_t staying; /* bytes of a data volume */
	uint64_t moving; /* bytes of a filesystem's objects, and those that its files are owed */
};

struct play {
	const struct fit_facts *facts;
	const struct fit_change *change;
	const struct config *c; /* the change's */
	struct placement placement;
	struct disk *disks;
	size_t nr_disks;
	struct load *loads; /* in the order of the configuration */
	uint64_t *rooms; /* for each node */
	uint64_t most_lacking;
	struct fit_plan plan;
};

#define EACH_DISK(p, d) for (struct disk *d = (p)->disks; d < (p)->disks + (p)->nr_disks; d++)

static uint64_t less(uint64_t from, uint64_t n)
{
	return from - MIN(from, n);
}

static struct load *load_of(const struct play *p, const struct config_fs *fs)
{
	return &p->loads[fs - p->c->fs];
}

static bool has_class(const struct disk *d, enum disk_class disk_class)
{
	return !disk_class || d->disk_class == disk_class;
}

/* WHERE follows the size that is needed. */
static void lack(struct play *p, const struct config_fs *fs, uint64_t needed, uint64_t room,
		 const char *where)
{
	char a[UNITS_LEN], b[UNITS_LEN];

	p->plan.lacking += needed - room;
	if (needed - room <= p->most_lacking)
		return;
	p->most_lacking = needed - room;
	snprintf(p->plan.why, sizeof(p->plan.why),
		 "%s %s would need %s %s, where there is room for %s: delete files or snapshots, "
		 "or add a disk",
		 fs_noun(fs), fs->name, units_size(needed, a), where, units_size(room, b));
}

/* ---- the disks ---- */

static void note_replicas(struct play *p, const json_t *row, struct disk *d)
{
	const json_t *name;
	size_t i;

	json_array_foreach(json_object_get(row, "replicas"), i, name) {
		const struct config_fs *fs = config_fs_by_name(p->c, json_string_value(name) ?: "");

		for (size_t k = 0; fs && k < fs->nr_members; k++)
			if (fs->members[k] == d->node)
				load_of(p, fs)->disks[k] = d;
	}
}

static void read_disks(struct play *p)
{
	const json_t *row;
	size_t i;

	json_array_foreach(p->facts->disks, i, row) {
		const struct config_node *n = config_node_by_name(p->c, field_text(row, "node"));
		struct disk *d = &p->disks[p->nr_disks];

		if (!n || *field_text(row, "error"))
			continue;
		*d = (struct disk){ .node = n->id,
				    .is_retired = !field_is(row, "state", "ok") ||
						  (p->change->dir && n->id == p->change->node &&
						   field_is(row, "dir", p->change->dir)),
				    .size = field_count(row, "size"),
				    .free = field_count(row, "free") };
		if (*field_text(row, "class"))
			d->disk_class = field_is(row, "class", "ssd") ? CLASS_SSD : CLASS_HDD;
		note_replicas(p, row, d);
		p->nr_disks++;
	}
}

/* ---- objects that leave ---- */

/* The leader turns auto into on by itself, if there are more disks than replicas. */
static void settle_spreading(const struct play *p, struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (config_fs_awaits_spread(&c->fs[i]) &&
		    p->nr_disks > MIN(c->fs[i].copies, config_nr_stores(c)))
			c->fs[i].spread = SPREAD_ON;
}

/* Coding that frees space harms nobody if it stops halfway. */
static bool code_takes_more(const struct config *c, const struct config_fs *fs)
{
	return config_fs_code(c, fs) && space_cost(c, fs) > space_cost_of_replicas(c, fs);
}

static void free_replicas(const struct play *p, const struct config_fs *fs, uint64_t bytes)
{
	for (size_t i = 0; i < fs->nr_members; i++) {
		struct disk *d = load_of(p, fs)->disks[i];

		if (d) {
			d->free += bytes;
			d->freed += bytes;
		}
	}
}

static void sort_place(const struct play *p, const struct config_fs *fs,
		       const struct data_place *place)
{
	const bool changes_tier = place->kind == DATA_IN_TIER && fs->tier &&
				  fs->spread == SPREAD_ON;
	const bool moves = data_must_leave(p->c, fs, place->id) ||
			   (place->kind == DATA_ON_VOLUME && code_takes_more(p->c, fs));

	if (place->kind == DATA_DESTROYED || changes_tier)
		return;
	load_of(p, fs)->moving += moves ? place->sum.bytes : 0;
	for (const struct config_fs *v = p->c->fs; v < p->c->fs + p->c->nr_fs; v++) {
		const unsigned k = v->stripe ? CODE_K(v->storage[STORAGE_CODE]) : 1;

		if (!v->is_data || config_volume_place(v) != place->id)
			continue;
		free_replicas(p, v, (place->sum.garbage + (moves ? place->sum.bytes : 0)) / k);
		load_of(p, v)->staying += moves ? 0 : place->sum.bytes / k;
	}
}

static void sort_objects(const struct play *p, const struct config_fs *fs)
{
	const struct data_account *a = &p->facts->data->v[fs - p->c->fs].account;

	for (size_t i = 0; i < a->nr_places; i++)
		sort_place(p, fs, &a->places[i]);
	load_of(p, fs)->moving += config_fs_reserved(fs);
	/* What has not spread yet gets the code too. */
	if (code_takes_more(p->c, fs)) {
		const struct fit_size size = p->facts->measure(p->facts->ctx, fs);
		const uint64_t own = MIN(size.own,
					 less(size.files, a->volumes.bytes + a->tiers.bytes));

		free_replicas(p, fs, own);
		load_of(p, fs)->moving += own;
	}
}

/* ---- replicas ---- */

/* A replica that needs a place. */
struct search {
	const struct config_fs *fs;
	uint64_t bytes;
	enum disk_class disk_class; /* CLASS_ANY: any will do */
	uint32_t occupied[CONFIG_MEMBERS_MAX]; /* by its other new replicas */
	size_t nr_occupied;
};

/* Objects return to their filesystem's replicas only while most of the reserve stays free. */
static uint64_t room_for(const struct play *p, const struct search *s, const struct disk *d,
			 bool is_same_node)
{
	uint64_t kept = disk_store_reserve(d->size) + ROOM_LOW;

	if (d->is_retired || !has_class(d, s->disk_class))
		return 0;
	if (s->fs->spread != SPREAD_ON && load_of(p, s->fs)->moving)
		kept += space_reserve(d->size) / 4 * 3;
	if (is_same_node)
		kept = MAX(kept, disk_move_margin(d->size));
	else if (s->fs->is_data)
		kept = MAX(kept, MIN(d->size / 10, disk_move_margin(d->size)));
	return less(d->free, kept);
}

/* The node's disk with the most room, but rather one of the right class. NULL: none is known. */
static struct disk *best_disk(const struct play *p, const struct search *s, uint32_t node,
			      bool is_same_node, uint64_t *ret_room)
{
	struct disk *best = NULL;
	bool is_best_right = false;

	*ret_room = 0;
	EACH_DISK(p, d)
	{
		const uint64_t room = d->node == node ? room_for(p, s, d, is_same_node) : 0;
		const bool is_right = room > s->bytes && has_class(d, config_fs_class(s->fs));

		if (d->node != node ||
		    (best && (is_right == is_best_right ? room <= *ret_room : is_best_right)))
			continue;
		best = d;
		is_best_right = is_right;
		*ret_room = room;
	}
	return best;
}

static bool may_get(const struct play *p, const struct search *s, const struct config_node *n)
{
	for (size_t i = 0; i < s->nr_occupied; i++)
		if (s->occupied[i] == n->id)
			return false;
	return n->use == NODE_STORES && n->state != NODE_NEVERUP &&
	       !config_fs_occupies(p->c, s->fs, n->id);
}

/* No replica gives up a rack of its own for the sake of its class. Others may leave theirs first.
 */
static bool crowds_rack(const struct play *p, const struct search *s, uint32_t from,
			const struct config_node *to)
{
	unsigned mates = s->disk_class ? config_rack_mates(p->c, s->fs, to->id, from) : 0;

	for (size_t i = 0; mates && i < s->fs->nr_members; i++) {
		const struct config_node *n = config_node_by_id(p->c, s->fs->members[i]);

		mates -= n && n->id != from && !strcmp(n->rack, to->rack) &&
			 !config_node_has_class(n, s->disk_class);
	}
	return mates > config_rack_mates(p->c, s->fs, from, 0);
}

/* The leader knows the size only of data volumes, and a node that loses a disk knows none. */
static bool needs_order(const struct play *p, const struct config_fs *fs, uint32_t from)
{
	if (!from)
		return fs->copies > p->facts->config->fs[fs - p->c->fs].copies;
	return from == p->change->node && (p->change->dir || !fs->is_data);
}

/*
 * FROM gives its replica up, or is 0. ROOM is the most that a disk of that node has. If all nodes
 * that could take the replica are down, it cannot be judged.
 */
static void place_elsewhere(struct play *p, struct search *s, uint32_t from, uint64_t room)
{
	const char *where = s->disk_class ? "on a disk of its class" : "on another disk";
	bool has_silent = false, has_small = false;
	struct disk *best = NULL;

	for (const struct config_node *n = p->c->nodes; n < p->c->nodes + p->c->nr_nodes; n++) {
		uint64_t there;
		struct disk *d = may_get(p, s, n) ? best_disk(p, s, n->id, false, &there) : NULL;

		if (d && there > s->bytes && crowds_rack(p, s, from, n)) {
			where = "on a disk of its class in a rack without its other replicas";
			continue;
		}
		has_silent |= !d && may_get(p, s, n);
		has_small |= d && there <= s->bytes;
		if (d && (!best || there > room)) {
			best = d;
			room = there > s->bytes ? there : MAX(room, there);
		}
	}
	if (!best && has_silent)
		return;
	if (!best || room <= s->bytes) {
		lack(p, s->fs, s->bytes + 1, MIN(room, s->bytes), where);
		return;
	}
	best->free -= s->bytes;
	if (s->nr_occupied < CONFIG_MEMBERS_MAX)
		s->occupied[s->nr_occupied++] = best->node;
	if (has_small && needs_order(p, s->fs, from))
		(void)ARRAY_ADD(p->plan.orders, p->plan.nr_orders,
				(struct cmd_fs_place){ s->fs->id, best->node, from });
}

static void place_on_node(struct play *p, struct search *s, uint32_t node, const struct disk *from)
{
	const bool must_leave = from && (from->is_retired || s->disk_class);
	char where[CONFIG_NAME_MAX + 32];
	uint64_t room;
	struct disk *d = best_disk(p, s, node, must_leave, &room);

	if (!d)
		return;
	snprintf(where, sizeof(where), "on %s disk of %s", must_leave ? "another" : "a",
		 node_name_of(p->c, node));
	if (room > s->bytes)
		d->free -= s->bytes;
	else if (must_leave && !s->fs->chosen &&
		 (from->is_retired ||
		  !config_node_has_class(config_node_by_id(p->c, node), s->disk_class)))
		place_elsewhere(p, s, node, room);
	else
		lack(p, s->fs, s->bytes + 1, room, where);
}

/* What a replica takes now, and in the end. Copies of a file share objects, but not replicas. */
static uint64_t size_of(const struct play *p, struct search *s)
{
	const struct load *load = load_of(p, s->fs);
	struct fit_size size;

	if (s->fs->is_data)
		return s->bytes = load->staying;
	size = p->facts->measure(p->facts->ctx, s->fs);
	s->bytes = size.own;
	if (s->fs->spread != SPREAD_ON && load->moving)
		s->bytes = MAX(size.own + load->moving, size.files);
	return size.own;
}

/* A replica that lies on the wrong class already can stay there, so that refuses no other change.
 */
static enum disk_class new_class(const struct play *p, const struct config_fs *fs)
{
	const struct config_fs *present = &p->facts->config->fs[fs - p->c->fs];

	return config_fs_class(fs) == config_fs_class(present) ? CLASS_ANY : config_fs_class(fs);
}

static void place_replicas(struct play *p, const struct config_fs *fs)
{
	const enum disk_class wanted = new_class(p, fs);
	const bool grows = fs->spread != SPREAD_ON && load_of(p, fs)->moving;
	const size_t due = placement_due(&p->placement, fs);
	uint32_t leaving[CONFIG_MEMBERS_MAX] = { 0 };
	size_t nr_staying = 0, nr_leaving = 0;
	struct search s = { fs };

	for (size_t i = 0; i < fs->nr_members; i++) {
		struct disk *d = load_of(p, fs)->disks[i];

		if (config_fs_is_leaving(p->c, fs, fs->members[i])) {
			leaving[nr_leaving++] = fs->members[i];
			continue;
		}
		nr_staying++;
		s.disk_class = d && !d->is_retired && !has_class(d, wanted) ? wanted : CLASS_ANY;
		if (d && (d->is_retired || s.disk_class || grows))
			d->free += size_of(p, &s);
		else if (!d && !config_fs_in_sync(fs, fs->members[i]))
			size_of(p, &s);
		else
			continue;
		place_on_node(p, &s, fs->members[i], d);
	}
	s.disk_class = CLASS_ANY;
	for (size_t i = 0; nr_staying + i < due; i++) {
		size_of(p, &s);
		place_elsewhere(p, &s, leaving[i], 0);
	}
}

/* Nothing is lost if a data volume without staying objects finds no place: it is retired. */
static bool needs_place(const struct play *p, const struct config_fs *fs)
{
	return fs->copies && (!fs->is_data || load_of(p, fs)->staying);
}

/* ---- objects that arrive ---- */

static uint64_t room_for_objects(const struct play *p, const struct disk *d,
				 enum disk_class disk_class)
{
	if (d->is_retired || !config_node_stores(p->c, d->node) || !has_class(d, disk_class))
		return 0;
	return MAX(less(d->free, disk_store_reserve(d->size) + space_reserve(d->size)),
		   MIN(d->freed, d->free));
}

/* How much each of WIDTH shards or replicas can have in all, if each needs a node of its own. */
static uint64_t depth_of(const uint64_t *rooms, size_t nr, unsigned width)
{
	uint64_t low = 0, high = 0;

	for (size_t i = 0; i < nr; i++)
		high += rooms[i] / width + 1;
	while (low < high) {
		const uint64_t depth = high - (high - low) / 2;
		uint64_t sum = 0;

		for (size_t i = 0; i < nr; i++)
			sum += MIN(rooms[i], depth);
		if (sum >= depth * width)
			low = depth;
		else
			high = depth - 1;
	}
	return low;
}

/* Returns the number of nodes that are known to have such a disk. */
static unsigned measure_rooms(const struct play *p, enum disk_class disk_class)
{
	unsigned nr = 0;
	uint32_t last = 0;

	memset(p->rooms, 0, p->c->nr_nodes * sizeof(*p->rooms));
	EACH_DISK(p, d)
	{
		if (!config_node_stores(p->c, d->node) || !has_class(d, disk_class))
			continue;
		p->rooms[config_node_by_id(p->c, d->node) - p->c->nodes] +=
			room_for_objects(p, d, disk_class);
		nr += d->node != last;
		last = d->node;
	}
	return nr;
}

static void place_objects(struct play *p, const struct config_fs *fs, uint64_t bytes)
{
	const uint32_t code = config_fs_code(p->c, fs);
	const unsigned k = code ? CODE_K(code) : 1;
	unsigned width = code ? CODE_WIDTH(code) :
				MIN(fs->copies, (unsigned)p->placement.nr_stores);
	const enum disk_class disk_class =
		config_nr_stores_of_class(p->c, config_fs_data_class(fs)) >= width ?
			config_fs_data_class(fs) :
			CLASS_ANY;
	const unsigned nr_known = measure_rooms(p, disk_class);
	char where[64], name[CODE_TEXT_LEN];
	uint64_t depth;
	double share;

	width = MIN(width, nr_known);
	if (!width)
		return;
	depth = depth_of(p->rooms, p->c->nr_nodes, width);
	snprintf(where, sizeof(where), "on the disks for spread data with %s=%s",
		 code ? "code" : "copies",
		 code ? code_name(code, name) : (char[]){ (char)('0' + fs->copies), '\0' });
	if (bytes / k > depth + ROOM_META)
		lack(p, fs, bytes / k * width, depth * width, where);
	share = bytes / k >= depth ? 1 : (double)bytes / k / (double)depth;
	EACH_DISK(p, d)
	{
		const uint64_t room = p->rooms[config_node_by_id(p->c, d->node) - p->c->nodes];
		const uint64_t taken =
			(uint64_t)((double)room_for_objects(p, d, disk_class) * share *
				   (room > depth ? (double)depth / (double)room : 1));

		d->free = less(d->free, taken);
		d->freed = less(d->freed, taken);
	}
}

/* ---- all ---- */

static int play_through(const struct fit_facts *facts, const struct fit_change *change,
			struct fit_plan *ret_plan)
{
	struct config *c = change->after;
	_cleanup_free_ struct disk *disks = calloc(json_array_size(facts->disks) + 1,
						   sizeof(*disks));
	_cleanup_free_ struct load *loads = calloc(c->nr_fs + 1, sizeof(*loads));
	_cleanup_free_ uint64_t *rooms = calloc(c->nr_nodes + 1, sizeof(*rooms));
	struct play p = { facts, change, c, .disks = disks, .loads = loads, .rooms = rooms };

	if (!disks || !loads || !rooms || placement_init(&p.placement, c, NULL, NULL, NULL) < 0)
		return -ENOMEM;
	read_disks(&p);
	settle_spreading(&p, c);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		sort_objects(&p, fs);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (needs_place(&p, fs))
			place_replicas(&p, fs);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (fs->spread == SPREAD_ON && load_of(&p, fs)->moving)
			place_objects(&p, fs, load_of(&p, fs)->moving);
	placement_release(&p.placement);
	*ret_plan = p.plan;
	return 0;
}

int fit_plan(const struct fit_facts *facts, const struct fit_change *change,
	     struct fit_plan *ret_plan)
{
	const struct fit_change none = { .after = config_copy(facts->config) };
	struct fit_plan with = { 0 }, without = { 0 };
	int r = none.after && change->after ? play_through(facts, change, &with) : -ENOMEM;

	if (!r && with.lacking)
		r = play_through(facts, &none, &without);
	config_unref(none.after);
	free(without.orders);
	if (r < 0) {
		free(with.orders);
		return r;
	}
	if (with.lacking <= without.lacking)
		with.lacking = 0;
	*ret_plan = with;
	return 0;
}
