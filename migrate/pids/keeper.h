/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How cfs-migrated talks to cfs-pids, the keeper of a job's placeholders: SOCK_SEQPACKET, one
 * connection at a time. cfs-pids outlives an upgrade of cfs-migrated, so only add operations.
 *
 *	cfs-pids SOCKET
 */
#ifndef CFS_MIGRATE_PIDS_KEEPER_H
#define CFS_MIGRATE_PIDS_KEEPER_H

#include "migrate/pids/table.h"

#define KEEPER_PROGRAM "cfs-pids"

/* The descriptors that it starts with. */
enum {
	KEEPER_FD_LISTENER = 3,
	KEEPER_FD_PID_NAMESPACE,
	KEEPER_FD_MOUNT_NAMESPACE,
	KEEPER_FD_JOB, /* of JOB_PIDS */
	KEEPER_FD_COPIES, /* of proc_copies_new() */
};

enum keeper_op {
	/*
	 * To the keeper: a new table, not before cfs-job has its namespaces. From it: the current
	 * one with its `serial`, once it is in effect and on each connection. `error`: why a
	 * process of the user has no placeholder. Each packet from the keeper brings
	 * KEEPER_FD_COPIES, until the job ends.
	 */
	KEEPER_TABLE = 1,
	/* From the keeper: deliver `signal`. To it: that is done, or has failed for good. */
	KEEPER_SIGNAL,
};

struct keeper_signal {
	uint64_t boot, start_ticks, value;
	uint32_t pid, signo;
	uint32_t sender; /* its pid in the job */
	uint32_t by; /* the user whose rights it has */
	bool is_ahead; /* see PID_AHEAD */
};

struct keeper_packet {
	uint32_t op;
	int32_t error;
	uint32_t serial;
	int32_t parent; /* the placeholder of job_parent.h as a pid of the node, or 0 */
	struct keeper_signal signal;
	struct pid_table table;
};

#endif
