/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The state of one seed of the scenario `crossed`, and how its script lets time pass. The script
 * runs on the simulator's own stack, between the events of the world.
 */
#ifndef CFS_TESTS_SIM_CROSSED_STAGE_H
#define CFS_TESTS_SIM_CROSSED_STAGE_H

#include "tests/sim/crossed/workload.h"

struct known_object;

/* Sets of nodes. The faults of the bad ones can take later objects too. */
struct volume_tally {
	unsigned first_members, members, in_sync, bad;
};

struct stage {
	struct run *run;
	struct world *w;
	const struct plan *plan;
	struct tally *tally;
	struct workload workload;
	unsigned mounted; /* a bit for each machine */

	/* Sets of nodes. */
	unsigned absent; /* the event has taken them out, apart from the others */
	unsigned struck; /* by a disk fault */
	unsigned suspect; /* their metadata was damaged, unreadable or restored */

	bool was_all_suspect; /* at some time that held for each replica in sync */
	unsigned nr_resyncs_when_struck[SIM_NODES + 1]; /* by node */
	struct disk *backups[SIM_NODES + 1]; /* by node */
	uint64_t backup_us;
	struct tally_file *hit_file; /* the backing file that was damaged last */
	unsigned hit_block;
	struct known_object *hit_object; /* the same on a data volume */
	uint32_t target; /* the filesystem whose file the current fault damages */
	struct volume_tally volumes[REPLICAS_MAX]; /* by replica_index() */
};

static inline unsigned stage_between(struct stage *s, unsigned lo, unsigned hi)
{
	return (unsigned)world_between(s->w, lo, hi);
}

static inline struct node *stage_node(const struct stage *s, uint32_t id)
{
	return s->run->nodes[id - 1];
}

static inline uint32_t stage_primary(const struct stage *s)
{
	return s->run->config->fs[0].server;
}

static inline bool stage_is_up(const struct stage *s, uint32_t id)
{
	return s->w->procs[id].up && !stage_node(s, id)->ended;
}

/* One node of the set, which is the primary in at least half of the cases; 0 if it is empty. */
uint32_t stage_pick(struct stage *s, unsigned nodes);

void stage_pass(struct stage *s, unsigned ms);
/* False: the time is over or the run has failed. */
bool stage_await(struct stage *s, bool (*is_reached)(const struct stage *s), unsigned ms);
/* The workload may do so many more actions. */
void stage_allow_work(struct stage *s, unsigned nr_actions);
/* The same, and waits a while for them. They may have to wait for a node that is down. */
void stage_work(struct stage *s, unsigned nr_actions);

bool stage_is_idle(const struct stage *s);
/* All nodes run, and the filesystem has its number of replicas, all in sync. */
bool stage_is_settled(const struct stage *s);

/* SIGTERM. The next cfsd starts DOWN_MS after this one has ended. */
void stage_stop_node(struct stage *s, uint32_t id, unsigned down_ms);

/* ---- disk_faults.c ---- */
/* Backs up all nodes, if the plan restores one. */
void disk_faults_back_up(struct stage *s);
/* Injects the faults that are planned for this moment. */
void disk_faults_strike(struct stage *s, enum timing timing);
/* Disks work again and have room. Damage stays. */
void disk_faults_end(struct stage *s);

/* ---- volumes.c ---- */
/* Takes note of the newest configuration. */
void volumes_follow(struct stage *s);
void volumes_note_object(struct stage *s, struct known_object *o);
void volumes_harm_object(struct stage *s, uint32_t node, struct known_object *o);
/* NODE may have lost all objects of VOLUME, or with 0 of all volumes. LASTS: later ones too. */
void volumes_harm(struct stage *s, uint32_t node, uint32_t volume, bool lasts);
/* Were all replicas of some volume struck or absent? */
bool volumes_lack_witness(const struct stage *s);

/* ---- events.c ---- */
void event_play(struct stage *s);

/* ---- snapshot.c ---- */
/* If the seed has snapshots. No fault has struck yet. */
void snapshot_take(struct stage *s);
/* MAY_LOSE: the faults may have taken the last good copy of something. */
void snapshot_check(struct stage *s, bool may_lose);

/* ---- verdict.c ---- */
/* The faults are over. Checks the files, the replicas and the status. */
void verdict_reach(struct stage *s);

#endif
