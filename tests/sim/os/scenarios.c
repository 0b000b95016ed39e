/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a seed is about: what its programs do, and what strikes them. */
#include <string.h>

#include "common/bytes.h"
#include "tests/sim/os/run.h"

/* Anything, at any time. */
static void choose_storm(struct world *w, struct scenario *sc)
{
	sc->kills = world_chance(w, 500000);
	sc->cuts = world_chance(w, 300000);
	sc->freezes = world_chance(w, 300000);
	sc->moves = world_chance(w, 700000);
	sc->stops = world_chance(w, 400000);
	sc->wish_us = 2500 * MS;
	/* Programs with mappings expect to find all that was written. */
	sc->power = sc->kills && sc->work != WORK_MAPPED && world_chance(w, 500000);
	sc->disks = !sc->power && world_chance(w, 200000);
	sc->full = !sc->disks && sc->work != WORK_MAPPED && world_chance(w, 100000);
	sc->crashes = world_chance(w, 200000);
	if ((sc->moves || sc->stops || sc->disks) && world_chance(w, 300000))
		sc->ambush = (enum ambush)world_between(w, AMBUSH_KILL, AMBUSH_MOUNT);
}

/* The server changes all the time, and each time somebody who takes part is struck. */
static void choose_moves(struct world *w, struct scenario *sc)
{
	sc->nr_machines = MACHINES_MAX;
	sc->moves = true;
	sc->wish_us = 600 * MS;
	/* Who serves shall not stay in sync, now and then: then nobody has to ask it any more. */
	if (sc->ambush && sc->ambush < AMBUSH_SLOW) {
		sc->stops = world_chance(w, 400000);
		sc->disks = !sc->stops && world_chance(w, 500000);
	}
}

/* A filesystem may have one copy then, so no disk fails or is full: the last copy's ways out of that lose what the oracle cannot judge. */
static void choose_placing(struct world *w, struct scenario *sc)
{
	choose_storm(w, sc);
	sc->disks = sc->full = false;
}

/* The works that are about owning have two homes. */
static void choose_owning(struct world *w, struct scenario *sc)
{
	if (sc->work != WORK_OWNERS && sc->work != WORK_TENANTS) {
		sc->ack_copies = world_chance(w, 300000) ? (unsigned)world_between(w, 1, (1 << MACHINES_MAX) - 1) : 0;
		sc->eager = world_chance(w, 300000);
		return;
	}
	sc->nr_machines = 2;
	sc->eager = world_chance(w, 800000);
	sc->pause_us = 500 * MS;
}

static const struct kind {
	const char *name;
	unsigned share; /* of all seeds, in percent */
	struct scenario given;
	void (*choose)(struct world *w, struct scenario *sc);
} kinds[] = {
	{ "storm", 5, { .plot = PLOT_NONE }, choose_storm },
	{ "crossed", 5, { .is_crossed = true }, NULL },
	{ "upgrade", 3, { .upgrades = true }, choose_storm },
	{ "long-cache", 1, { .long_cache = true }, choose_storm },
	{ "long-cache-coma", 1, { .long_cache = true, .plot = PLOT_LONG_COMA }, NULL },
	{ "long-cache-heir", 1, { .long_cache = true, .plot = PLOT_HEIR }, NULL },
	{ "long-cache-island", 1, { .long_cache = true, .plot = PLOT_ISLAND }, NULL },
	{ "placing", 6, { .places = true }, choose_placing },
	{ "bit-rot", 2, { .rots = true }, choose_moves },
	{ "bit-rot-crashes", 1, { .rots = true, .mishap = "node-dies-at-work", .power = true }, NULL },
	{ "bit-rot-outage", 1, { .rots = true, .outage = true }, NULL },
	{ "bit-rot-blackout", 1, { .rots = true, .plot = PLOT_BLACKOUT, .power = true }, NULL },
	{ "lying-disks", 1, { .places = true, .lying_disks = true }, NULL },
	{ "calm", 2, { .plot = PLOT_NONE }, NULL },
	{ "slow-drops", 0, { .slow_drops = true }, NULL },
	{ "corosync", 0, { .corosync = true, .mishap = "inquorate" }, NULL },
	{ "corosync-storm", 0, { .corosync = true }, choose_storm },
	{ "late-sizes", 0, { .late_sizes = true }, NULL },
	{ "snapshot-ambush", 0, { .snapshots = true, .snapshot_ambush = true, .power = true }, NULL },
	{ "object-ambush", 0, { .objects = true, .object_ambush = true, .power = true }, NULL },
	{ "node-crashes", 2, { .mishap = "node-dies-at-work" }, NULL },
	{ "flicker", 3, { .mishap = "node-dies-at-work", .power = true }, NULL },
	{ "mount-crashes", 2, { .mishap = "mount-dies-at-work", .crashes = true }, NULL },
	{ "slow-disks", 1, { .mishap = "slow-disk" }, NULL },
	{ "full-disks", 2, { .mishap = "full-disk", .full = true }, NULL },
	{ "failing-disks", 2, { .mishap = "failing-disk", .disks = true }, NULL },
	{ "torn-connections", 1, { .mishap = "torn-connection" }, NULL },
	{ "clock-jumps", 1, { .mishap = "clock-jumps" }, NULL },
	{ "restores", 2, { .mishap = "restored-state-dir", .restores = true }, NULL },
	{ "restores-power", 2, { .mishap = "restored-state-dir", .restores = true, .power = true }, NULL },
	{ "comeback", 0, { .mishap = "comeback", .comebacks = true }, NULL },
	{ "moves", 2, { .plot = PLOT_NONE }, choose_moves },
	{ "moves-kill", 3, { .ambush = AMBUSH_KILL }, choose_moves },
	{ "moves-deaf", 3, { .ambush = AMBUSH_DEAF }, choose_moves },
	{ "moves-mount", 3, { .ambush = AMBUSH_MOUNT }, choose_moves },
	{ "moves-slow", 1, { .ambush = AMBUSH_SLOW }, choose_moves },
	{ "moves-split", 1, { .ambush = AMBUSH_SPLIT }, choose_moves },
	{ "failover", 4, { .plot = PLOT_FAILOVER }, NULL },
	{ "latecomer", 3, { .plot = PLOT_LATECOMER }, NULL },
	{ "island", 3, { .plot = PLOT_ISLAND }, NULL },
	{ "reset", 1, { .plot = PLOT_RESET }, NULL },
	{ "crash", 2, { .plot = PLOT_CRASH }, NULL },
	{ "desertion", 1, { .plot = PLOT_DESERTION }, NULL },
	{ "farewell", 2, { .plot = PLOT_FAREWELL }, NULL },
	{ "laggard", 2, { .plot = PLOT_LAGGARD }, NULL },
	{ "exile", 2, { .plot = PLOT_EXILE }, NULL },
	{ "tears", 2, { .plot = PLOT_TEARS }, NULL },
	{ "relapse", 1, { .plot = PLOT_RELAPSE }, NULL },
	{ "coma", 1, { .plot = PLOT_COMA }, NULL },
	{ "heir", 1, { .plot = PLOT_HEIR }, NULL },
	{ "echo", 1, { .plot = PLOT_ECHO }, NULL },
	{ "eviction", 1, { .plot = PLOT_EVICTION }, NULL },
	{ "fence", 1, { .plot = PLOT_FENCE }, NULL },
	{ "brownout", 2, { .plot = PLOT_BROWNOUT }, NULL },
	{ "cut-and-power", 0, { .plot = PLOT_CUT_AND_POWER, .power = true }, NULL },
	{ "blackout", 4, { .plot = PLOT_BLACKOUT, .power = true }, NULL },
	{ "cascade", 2, { .plot = PLOT_CASCADE, .power = true }, NULL },
	{ "rejoin", 2, { .plot = PLOT_REJOIN, .power = true }, NULL },
};

static const char *const works[] = { [WORK_FILES] = "files",   [WORK_NAMES] = "names", [WORK_CONTENTS] = "contents",
				     [WORK_QUOTAS] = "quotas", [WORK_LOCKS] = "locks", [WORK_MAPPED] = "mapped",
				     [WORK_LOOKS] = "looks",   [WORK_OWNERS] = "owners", [WORK_TENANTS] = "tenants",
				     [WORK_SPREAD] = "spread" };

/* What follows the slash of WANTED, which may be NULL. */
static const char *after_slash(const char *wanted)
{
	const char *slash = wanted ? strchr(wanted, '/') : NULL;

	return slash ? slash + 1 : "";
}

static const char snapshots_prefix[] = "snapshots+", objects_prefix[] = "objects+", storage_prefix[] = "storage+";

/* Skips PREFIX in *WANTED, which may be NULL. */
static bool skip_prefix(const char **wanted, const char *prefix)
{
	if (!*wanted || strncmp(*wanted, prefix, strlen(prefix)))
		return false;
	*wanted += strlen(prefix);
	return true;
}

struct features {
	bool snapshots, objects, storage;
};

/* That of the storage comes first, and the others in either order. */
static struct features skip_prefixes(const char **wanted)
{
	const bool storage = skip_prefix(wanted, storage_prefix);
	struct features f = { .objects = skip_prefix(wanted, objects_prefix) || storage, .storage = storage };

	f.snapshots = skip_prefix(wanted, snapshots_prefix);
	f.objects |= skip_prefix(wanted, objects_prefix);
	return f;
}

/* WANTED is KIND, KIND/WORK, /WORK or crossed/WORDS. What it leaves out stays as it is. */
static bool parse(const char *wanted, size_t *kind, size_t *work)
{
	size_t len = strcspn(wanted, "/");

	if (len)
		for (*kind = 0; *kind < ARRAY_LEN(kinds); ++*kind)
			if (!strncmp(kinds[*kind].name, wanted, len) && !kinds[*kind].name[len])
				break;
	if (len && *kind < ARRAY_LEN(kinds) && kinds[*kind].given.is_crossed)
		return plan_is_valid(after_slash(wanted));
	if (wanted[len])
		for (*work = 0; *work < ARRAY_LEN(works); ++*work)
			if (!strcmp(works[*work], wanted + len + 1))
				break;
	return *kind < ARRAY_LEN(kinds) && *work < ARRAY_LEN(works);
}

bool scenario_exists(const char *wanted)
{
	size_t kind = 0, work = 0;

	skip_prefixes(&wanted);
	return parse(wanted, &kind, &work);
}

static struct scenario choose_crossed(struct world *w, const char *words, bool snapshots, bool objects, bool storage)
{
	struct scenario sc = { .is_crossed = true, .snapshots = snapshots, .objects = objects, .storage = storage, .plan = plan_choose(w, words), .nr_machines = 1 };

	sc.storage &= sc.plan.event != EVENT_UPGRADE;
	sc.ack_copies = world_chance(w, 300000);
	sc.eager = world_chance(w, 300000);
	snprintf(sc.name, sizeof(sc.name), "%s%scrossed/", sc.storage ? storage_prefix : objects ? objects_prefix : "", snapshots ? snapshots_prefix : "");
	plan_describe(&sc.plan, strchr(sc.name, 0), sizeof(sc.name) - strlen(sc.name));
	world_log(w, 0, "scenario %s", sc.name);
	return sc;
}

static bool has_contents(enum work work)
{
	return work != WORK_NAMES && work != WORK_LOCKS && work != WORK_LOOKS && work != WORK_SPREAD;
}

/* Only these seeds have coded data without being asked. */
static const char *coded_kind(uint64_t seed)
{
	static const char *const names[] = { "storage+comeback", "storage+restores", "storage+restores-power" };

	return seed % 100 == 77 ? names[seed / 100 % ARRAY_LEN(names)] : NULL;
}

struct scenario scenario_choose(struct world *w, uint64_t seed, const char *named)
{
	const char *wanted = named ?: coded_kind(seed);
	/* This draws no random number, so that the other seeds stay the regression tests that they are. */
	const bool may_snapshot = !wanted && seed % 10 < 3, may_spread = !wanted && (seed % 10 == 0 || seed % 10 == 7);
	const struct features must = skip_prefixes(&wanted);
	size_t kind = 0, work = world_between(w, 0, ARRAY_LEN(works) - 1);
	struct scenario sc;

	for (uint64_t left = world_between(w, 0, 99); left >= kinds[kind].share && kind + 1 < ARRAY_LEN(kinds); kind++)
		left -= kinds[kind].share;
	if (wanted)
		parse(wanted, &kind, &work);
	sc = kinds[kind].given;
	if (sc.is_crossed && !(wanted && *wanted == '/'))
		return choose_crossed(w, after_slash(wanted), may_snapshot || must.snapshots, may_spread || must.objects, must.storage);
	/* It has none of the works. */
	if (sc.is_crossed)
		sc = kinds[kind = 0].given;
	sc.work = (sc.power || sc.full || sc.disks) && work == WORK_MAPPED ? WORK_CONTENTS : (enum work)work;
	/* That plot waits for a change of the root filesystem, and these programs may all be waiting in others. */
	if (sc.work == WORK_SPREAD && sc.plot == PLOT_LAGGARD)
		sc.work = WORK_QUOTAS;
	/* Only these works have backing files. */
	if (sc.rots && sc.work != WORK_FILES && sc.work != WORK_OWNERS)
		sc.work = WORK_CONTENTS;
	if (sc.plot == PLOT_FENCE && sc.work != WORK_TENANTS)
		sc.work = WORK_OWNERS;
	sc.is_upgraded = !sc.upgrades && !sc.places && world_chance(w, 600000);
	sc.is_upgraded |= sc.plot == PLOT_FENCE;
	sc.snapshots |= must.snapshots || (may_snapshot && (sc.is_upgraded || sc.upgrades || sc.places));
	sc.objects |= must.objects || sc.comebacks || (may_spread && has_contents(sc.work));
	/* A lying disk cannot tell which filesystem is being copied. */
	sc.objects &= !sc.lying_disks;
	sc.storage = (must.storage || sc.comebacks) && sc.objects && !sc.upgrades;
	if (sc.objects && !has_contents(sc.work) && !*after_slash(wanted))
		sc.work = work % 2 ? WORK_OWNERS : WORK_CONTENTS;
	sc.is_upgraded |= sc.corosync || ((sc.snapshots || sc.objects) && !sc.upgrades);
	sc.nr_machines = (unsigned)world_between(w, 2, MACHINES_MAX);
	sc.busy = world_chance(w, sc.work == WORK_LOOKS ? 500000 : 200000);
	sc.pause_us = (sc.work == WORK_LOOKS ? 60 : 250) * MS;
	choose_owning(w, &sc);
	if (kinds[kind].choose)
		kinds[kind].choose(w, &sc);
	sc.second_fs = sc.work == WORK_MAPPED && !sc.plot && !sc.disks && !sc.lying_disks && world_chance(w, 600000);
	sc.long_cache |= world_chance(w, sc.work == WORK_LOOKS ? 300000 : 100000) && !wanted;
	snprintf(sc.name, sizeof(sc.name), "%s%s%s/%s", sc.storage ? storage_prefix : sc.objects && !sc.object_ambush ? objects_prefix : "",
		 sc.snapshots && !sc.snapshot_ambush ? snapshots_prefix : "", kinds[kind].name, works[sc.work]);
	world_log(w, 0, "scenario %s%s%s", sc.name, sc.busy ? ", on busy machines" : "", sc.eager ? ", with eager mounts" : "");
	return sc;
}
