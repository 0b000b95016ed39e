/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a cfs-forward needs to start, or to start again after its death: a file in
 * <state>/migrate/forward. The process holds a lock on its record, and removes it at its end.
 */
#ifndef CFS_MIGRATE_FORWARD_RECORD_H
#define CFS_MIGRATE_FORWARD_RECORD_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cluster/local/jobs.h"

#define FORWARD_NAME_MAX 32

enum forward_role {
	FORWARD_GATEWAY = 'g', /* in the network that the job's sockets belong to */
	FORWARD_TUNNEL = 't', /* beside one stay of the job */
	FORWARD_RETURN = 'r', /* has no process: the job is about to arrive at its gateway's node */
};

struct port_set;

/* A gateway stores the ports that its job may pick, and the other ones that the job has bound. */
enum forward_ports { FORWARD_EPHEMERAL, FORWARD_BOUND, FORWARD_PORT_SETS };

/* A stay is named by the move that began it, and a gateway by the job's first stay behind it. */
struct forward_record {
	enum forward_role role;
	char job[JOB_ID_MAX];
	uint64_t gateway;
	uint64_t stay; /* of a gateway: the latest */
	uint32_t node; /* of the other end */
	uint32_t moves; /* the job's, up to that stay */
	uint32_t uid, gid; /* the job's user and group */
	bool may_bind_low; /* gateway: the job has CAP_NET_BIND_SERVICE */
	pid_t init; /* the stay's cfs-job; of a gateway: the process that moved */
	bool is_live; /* that stay's move is committed */
	bool is_shared; /* gateway: a part of the job has moved, so several stays are current */
};

/* Of the record, and of the process's socket in <run>/forward. Returns RET_NAME. */
const char *forward_name(enum forward_role role, uint64_t id, char ret_name[FORWARD_NAME_MAX]);
const char *forward_record_name(const struct forward_record *rec, char ret_name[FORWARD_NAME_MAX]);

/* These return 0 or -errno. Only a gateway's record is durable: it outlives a reboot. */
int forward_record_create(const char *state_dir, const struct forward_record *rec);
int forward_record_update(const char *state_dir, const struct forward_record *rec);
int forward_record_read(const char *state_dir, const char *name, struct forward_record *ret_rec);
void forward_record_remove(const char *state_dir, const struct forward_record *rec);
/* A gateway takes its ports again after a restart. They are not synced. */
int forward_ports_store(const char *state_dir, const struct forward_record *rec,
			enum forward_ports which, const struct port_set *ports);
bool forward_ports_load(const char *state_dir, const struct forward_record *rec,
			enum forward_ports which, struct port_set *ret_ports);
/* Adds those of all gateways, which may have yet to bind them again. */
void forward_ports_add_all(const char *state_dir, struct port_set *ports);
/* A descriptor that holds the lock; -EAGAIN while the record's process runs. */
int forward_record_lock(const char *state_dir, const struct forward_record *rec);
/* Calls FN for each record until it returns true. Returns whether it has. */
bool forward_record_each(const char *state_dir,
			 bool (*fn)(void *ctx, const struct forward_record *rec), void *ctx);

#endif
