/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state that the threads of cfsd/disks/ share. Under its lock, only the table is written. */
#ifndef CFS_CFSD_DISKS_INTERNAL_H
#define CFS_CFSD_DISKS_INTERNAL_H

#include <sys/statvfs.h>

#include "cfsd/disks/disk_choice.h"
#include "cfsd/disks/disk_class.h"
#include "cfsd/disks/disks.h"
#include "cfsd/disk/data_changes.h"
#include "cfsd/disk/hang_watch.h"

struct disk_health {
	struct statvfs space;
	struct disk_kind kind;
	int error; /* not 0: the disk has failed */
	uint64_t failed_ms;
	uint64_t probe_ms; /* when the running probe began; 0: none runs */
	uint64_t watcher; /* a thread with another number ends */
};

struct replica_state {
	uint32_t fs;
	bool is_ready, has_no_damage; /* of struct replica_news */
	uint64_t rate;
	bool was_reported_lost;
	uint64_t cut_off_ms; /* since when, until it is closed; 0: it is not */
	uint64_t behind_ms; /* since when it is replaceable; 0: it is not */
	bool is_abandoned; /* it is being closed, to be rebuilt on another disk */
	bool is_rebuilding; /* its disk has yet to fill by its size */
	bool needs_other_node; /* it must leave its disk, and fits on no other */
	/* After a failed move, until retry_ms: */
	uint64_t retry_ms;
	uint64_t needed_bytes; /* with snapshots and metadata */
	int move_error;
};

/* The mover sets STARTING and CLOSING, and the replica's thread answers each with the next. */
enum disk_move_step {
	DISK_MOVE_STARTING,
	DISK_MOVE_COPYING,
	DISK_MOVE_CLOSING,
	DISK_MOVE_CLOSED,
};

struct disk_move {
	uint32_t fs; /* 0: no replica moves */
	uint32_t from, to;
	enum disk_move_step step;
	bool is_cancelled;
	uint64_t copied, total;
};

struct disk_fence {
	uint32_t fs, disk;
	pthread_t thread;
};

struct disks {
	atomic_bool is_managed;
	atomic_bool has_cut_off; /* a replica, ever */
	struct data_changes changes; /* of the replica that moves */
	uint64_t started_ms;
	struct hang_watch state_watch;

	pthread_mutex_t lock; /* guards all below */
	const struct config *config; /* may be NULL */
	struct disk_table table;
	bool has_unsaved_sizes;
	struct disk_health health[DISKS_MAX];
	uint64_t last_watcher;
	struct replica_state *states; /* common/by_id.h */
	size_t nr_states;
	struct disk_move move;
	struct disk_fence *fences;
	size_t nr_fences;
};

int disks_start_thread(void *(*run)(void *arg), void *arg);

/* The rest needs the lock. Every place has a state. */
struct replica_place *disks_place(struct disks *ds, uint32_t fs);
struct replica_state *disks_state(struct disks *ds, uint32_t fs);
/* Makes PLACE durable, or leaves the table as it was. Pointers to places become invalid. */
int disks_set_place(struct disks *ds, struct replica_place place);
int disks_set_entry(struct disks *ds, uint32_t disk, const struct disk_entry *entry);
/* The disks have changed, so those moves are tried again at once. */
void disks_forget_failed_moves(struct disks *ds);
void disks_set_error(struct disks *ds, uint32_t disk, int error);
enum disk_class disks_wanted_class(const struct disks *ds, uint32_t fs);
/* The disks of the set EXCLUDED take no replicas. */
void disks_get_space(struct disks *ds, uint64_t excluded, struct disk_space ret_space[DISKS_MAX]);

/* fence.c. The fence of the calling thread, or NULL. */
struct disk_fence *disks_own_fence(struct disks *ds, uint32_t fs);
bool disks_has_fence(const struct disks *ds, uint32_t fs, uint32_t disk);

/* disk_watcher.c and disk_mover.c start their threads. */
int disk_watcher_start(struct disks *ds, uint32_t disk);
int disk_mover_start(struct disks *ds);

#endif
