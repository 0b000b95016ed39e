/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The replicas on this machine's disk, while no cfsd runs. Nothing here changes a replica. */
#ifndef CFS_BACKUP_REPLICA_H
#define CFS_BACKUP_REPLICA_H

#include <limits.h>
#include <time.h>

#include "cfsd/readonly/store_readonly.h"
#include "cluster/config/config.h"

enum replica_state {
	REPLICA_ABSENT,
	REPLICA_INCOMPLETE, /* it was being copied from another node */
	REPLICA_DAMAGED, /* its metadata needs a repair, or has had one */
	REPLICA_UNSYNCED, /* its machine went down while it was in use */
	REPLICA_INTACT,
};

/* How far a replica has come. Unlike the times of its own files, this survives a start of cfsd. */
struct replica_age {
	time_t last_change; /* of any file in it; 0: unknown */
	struct wire_logpos position;
};

enum { REPLICA_DATE_SIZE = 32, REPLICA_HOLDERS_SIZE = CONFIG_MEMBERS_MAX * (CONFIG_NAME_MAX + 4) };

/* In UTC, so that the dates of two nodes can be compared. "unknown" for 0. */
const char *replica_date(time_t when, char buf[REPLICA_DATE_SIZE]);
/* The nodes with an in-sync replica, as in "node1 or node2". */
const char *replica_holders(const struct config *c, const struct config_fs *fs,
			    char buf[REPLICA_HOLDERS_SIZE]);
/* One word, for listings. */
const char *replica_state_name(enum replica_state state);
enum replica_state replica_state_of(struct store *store);

/* 0, or -errno with the reason on stderr. -ENODATA: its disk has failed. */
int replica_dir(const char *verb, const char *state_dir, uint32_t fs, char ret_dir[PATH_MAX]);
/* An enum replica_state, or -errno with the reason on stderr. */
int replica_examine(const char *verb, const char *state_dir, uint32_t fs,
		    struct replica_age *ret_age);
/* The same for the replica in DIR. RET_AGE stays as it is if that has no age. */
int replica_examine_dir(const char *verb, const char *dir, struct replica_age *ret_age);
/* Opens the replica of FS to read it, with a repair if need be. 0 or -errno. */
int replica_open(const char *verb, const char *state_dir, uint32_t fs,
		 struct store_readonly *ret_replica);
/* Makes the ranges give EIO that a map has lost, as cfsd would before it serves the replica. */
int replica_repair_maps(struct store *store, const char *dir, bool spreads);
/* Says on stderr why store_readonly_open() failed for DIR. */
void replica_explain(const char *verb, const char *dir, int err);

/*
 * Keeps cfsd from starting until this program ends. Readers share the lock, and need no write
 * access. 0, or -errno with the reason on stderr.
 */
int replica_lock(const char *verb, const char *state_dir, bool only_reads);

#endif
