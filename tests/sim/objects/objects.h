/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Seeds in which the root filesystem spreads into tiny objects. */
#ifndef CFS_TESTS_SIM_OBJECTS_OBJECTS_H
#define CFS_TESTS_SIM_OBJECTS_OBJECTS_H

#include "fs/objects/client.h"
#include "tests/sim/oracle/maps.h"
#include "tests/sim/os/run.h"

struct volume;

enum { SIM_TIER = 1, SIM_CODE = CODE_OF(2, 1) };

/* ---- setup.c ---- */
/* Chooses the sizes and waits. At the newest level it adds the data volumes to C. */
void objects_configure(struct run *r, struct config *c);
/* NULL: this seed has no objects. */
struct run *objects_run(void);
/* All data volumes have their replicas, and those are open and in sync. */
bool objects_are_whole(const struct run *r);

/* ---- settings.c ---- */
/* An administrator starts sweeps, and turns spreading and the tier off and on. */
void settings_start(struct run *r);
void settings_sweep_now(struct run *r);

/* ---- disks.c: the second disk of each node, in most seeds of `storage+` ---- */
void disks_configure(struct run *r, struct config *c);
/* NULL: the nodes of this seed have one disk. */
struct disk *disks_add(struct run *r, uint32_t node);
/* In the node's process, before cfsd starts. */
void disks_start(struct node *n);
bool disks_may_change(const struct run *r);
/* Is DIR a copy that a move has left, or has not finished? */
bool disks_is_old_copy(const struct node *n, const char *dir);
/* Each replica lies on its class of disk, and on no other. */
bool disks_have_their_classes(const struct run *r);

/* ---- shards.c ---- */
/* Deals the slots anew if the scenario needs a spare node. */
void shards_configure(const struct run *r, struct config *c);
/* A node leaves until its slot is being rebuilt, and another fault follows. Once in a run. */
void shards_come_back(struct run *r);
/* The disk of NODE has gone back in time. */
void shards_note_restore(const struct run *r, uint32_t node);
/* Must VOLUME, which may be any data volume, have all acknowledged objects of its place? */
bool shards_must_be_there(const struct config_fs *volume);
void shards_check_command(struct run *r, const struct config *before, const struct config *after);
/* The running node serves the shard volume V. */
void shards_watch(struct volume *v);

/* ---- watch.c ---- */
/* The running node has recovered S, which may be a replica of any filesystem. */
void watch_recovered(struct store *s);
/* The running node has applied REC to S. */
void watch_applied(struct store *s, const struct record *rec);

/* ---- ambush.c ---- */
enum object_step { STEP_PUT, STEP_UPLOAD, STEP_ROW, STEP_WRITE_BACK, STEP_DELETE };
/* The running process is at that step. In the scenario `object-ambush`, a fault may follow. */
void ambush_consider(struct run *r, enum object_step step);

/* ---- tier.c ---- */
extern const struct tier_ops tier_in_memory;
/* Calls fail for so long, and some of them take effect all the same. */
void tier_begin_outage(struct run *r, uint64_t us);

/* ---- rest.c ---- */
/* All is calm. Waits until nothing is left over, and checks all replicas of maps and objects. */
void objects_come_to_rest(struct run *r);
/* Turns spreading off first, so that no object at all may stay. */
void objects_bring_back(struct run *r);

/* ---- breaks.c ---- */
/* Is the sync that the running primary begins to leave out the backing file? */
bool breaks_skip_write_back_sync(void);
void breaks_before_packing(struct volume *v);

#endif
