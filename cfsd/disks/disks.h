/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node's disks as the file service uses them. See docs/design/disks.md. Any thread. They are
 * never freed, because a thread that waits for a dead disk cannot be ended.
 */
#ifndef CFS_CFSD_DISKS_H
#define CFS_CFSD_DISKS_H

#include "cfsd/store/data.h"
#include "cluster/config/config_storage.h"
#include "cluster/identity/disk_table.h"

struct disks;

/* 0, or -errno with the reason logged. */
int disks_load(const char *state_dir, struct disks **ret_disks);
/* False until the first disk is added, and for NULL. */
bool disks_are_managed(const struct disks *ds);
/* The sums over the disks that take replicas. False: only the state directory counts. */
bool disks_measure(void *disks, struct wire_usage ret_by_class[NR_CLASSES]);
/* The configuration says which class of disk each replica should have. NULL is fine for DS. */
void disks_follow(struct disks *ds, const struct config *c);
/* As the field `classes` of a node. A failed disk counts until it is removed. */
uint8_t disks_classes(struct disks *ds);
/* How long the disk of the state directory has not answered; 0 for NULL. It never blocks. */
uint64_t disks_state_hang_ms(void *disks);
/* The same for the disk that has the replica of FS. */
uint64_t disks_replica_hang_ms(struct disks *ds, uint32_t fs);

/*
 * Before a replica is opened; a new one gets its disk. 1: it was reported as lost, so it must not
 * count as intact. -ENODEV: its disk has failed. -EBUSY: its move is being finished.
 */
int disks_open_replica(struct disks *ds, uint32_t fs, char ret_dir[PATH_MAX]);
/* The same choice, without a look at the disk of a known replica. Its number, or -errno. */
int disks_assign_replica(struct disks *ds, uint32_t fs);
/* Returns the number of its disk. */
uint32_t disks_find_replica(struct disks *ds, uint32_t fs, char ret_dir[PATH_MAX]);
/* The replica is closed and not needed. 1: it will be deleted. 0: the table does not have it. */
int disks_discard_replica(struct disks *ds, uint32_t fs);
bool disks_have_replica(struct disks *ds, uint32_t fs);
/* The next filesystem with a replica in the table, by id; 0: none. */
uint32_t disks_next_replica(struct disks *ds, uint32_t after);

/* What the file service knows of a replica. */
struct replica_news {
	struct data *data; /* NULL unless it is open, intact and in sync */
	uint64_t bytes; /* valid with `data` */
	bool has_no_damage; /* and no loss of data, so an old copy cannot be of use */
	bool is_closed;
	bool is_replaceable; /* it is out of sync, and another node serves the filesystem */
	uint64_t rebuild_after_ms;
	uint64_t rate; /* of struct config_fs */
};

enum replica_order {
	REPLICA_USE,
	REPLICA_CLOSE, /* for the last step of a move */
	REPLICA_ABANDON, /* it cannot catch up on its disk, and is closed for a rebuild */
	REPLICA_FAILED, /* its disk has failed */
	REPLICA_CUT_OFF, /* the same, and even the last replica must be closed */
	REPLICA_AWAITED, /* its disk is missing, but may be mounted in a moment */
};

/* On the replica's thread, about twice a second. */
enum replica_order disks_poll_replica(struct disks *ds, uint32_t fs,
				      const struct replica_news *news);
void disks_note_reported_lost(struct disks *ds, uint32_t fs);
bool disks_is_given_up(struct disks *ds, uint32_t fs);
/* Whether the replica's disk has failed, and cfs disk remove has named it. */
bool disks_is_written_off(struct disks *ds, uint32_t fs);

/*
 * The thread of a replica cannot close it while its disk hangs. So another thread cuts the replica
 * off: it has no lease and reports nothing until it is closed. The LAST in-sync one is cut off only
 * if its disk is given up. True: no mount trusts it any more, so it is to be reported as lost.
 */
bool disks_cut_off(struct disks *ds, uint32_t fs, bool is_last);
/* False for NULL. */
bool disks_is_cut_off(struct disks *ds, uint32_t fs);

#endif
