/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings of the file service, and its callbacks to the cluster and the disk. */
#ifndef CFS_CFSD_HOST_H
#define CFS_CFSD_HOST_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "cfsd/store/store.h"
#include "cluster/config/config.h"
#include "cluster/lease/lease.h"
#include "wire/rpc/rpc.h"

struct budget;
struct event_draft;

struct file_service_host {
	/* Opens this node's copy of a filesystem, empty when there was none. 0 or -errno. */
	int (*open_store)(void *ctx, uint32_t fs, enum store_how how, struct store **ret_s);
	/* As cluster_lease_valid(), cluster_report_position(), cluster_fs_change(). */
	bool (*lease_valid)(void *ctx, uint32_t fs, uint64_t epoch);
	void (*report)(void *ctx, const struct lease_position *pos);
	void (*change)(void *ctx, uint32_t fs, uint64_t expected, uint32_t server,
		       const uint32_t *in_sync, size_t nr_in_sync,
		       void (*done)(void *done_ctx, int status), void *done_ctx);
	/* As cluster_fs_want(). */
	void (*want)(void *ctx, uint32_t fs, uint64_t expected, uint32_t node,
		     void (*done)(void *done_ctx, int status), void *done_ctx);
	void *ctx;
	/* As cluster_is_current(). NULL: no copy is ever discarded. */
	bool (*is_current)(void *ctx, uint64_t version);
	/* Removes this node's copy, which is closed. 0 or -errno. */
	int (*discard_store)(void *ctx, uint32_t fs);
	/* As cluster_order(). */
	void (*order)(void *ctx, const struct wire_blob *command,
		      void (*done)(void *done_ctx, int status), void *done_ctx);
	/* As cluster_floor(). NULL: there is none. */
	struct wire_logpos (*floor)(void *ctx, uint32_t fs, uint64_t epoch);
	uint32_t (*allowed_silence_ms)(void *ctx); /* as cluster_patience_ms(); may be NULL */
};

struct file_service_conf {
	uv_loop_t *loop;
	struct rpc *rpc; /* borrowed; its accepted connections are the service's to watch */
	uint32_t self; /* node id */
	const char *spool_dir; /* for records that arrive while a copy is made; borrowed */
	const char *state_dir; /* has the copies, as fs/<id>; borrowed. NULL: they are in no
				  directory */
	struct disks *disks; /* NULL: all replicas are in state_dir */
	const struct tier_ops *tiers; /* fs/objects/object.h; NULL: no tier can be reached */
	uint16_t port_offset; /* from a node's port in the configuration to its file service: 1 */
	uint32_t expire_ms; /* 30000: session.h */
	uint32_t round_ms; /* 600000: session_io.c; a session goes after so many rounds */
	uint32_t rounds_kept; /* 144 */
	size_t log_records; /* 4096: recent records kept for members that were away */
	size_t log_bytes; /* 32 MiB */
	uint64_t journal_bytes; /* 1 GiB: the most of one replica (cfsd/disk/key_journal.h); 0: it
				   has none */
	struct budget *budget; /* of the whole node; NULL: only each replica has limits */
	unsigned readers; /* threads, at most (reading.h); 0: the loop reads everything */
	bool cramped; /* as in struct reading_load */
	size_t cache_bytes; /* 16 MiB: of keys that were read lately */
	bool (*takes)(void *host_ctx, uint32_t fs); /* false: another service of this node has that
						       one; NULL: there is no other */
	/* Before a replica is opened. False: it has been passed to the service of its disk. */
	bool (*keeps)(void *host_ctx, uint32_t fs);
	/* As uv_queue_work(), with workers of this service alone; NULL: it has none. */
	int (*queue_work)(void *host_ctx, uv_work_t *work, uv_work_cb run, uv_after_work_cb done);
	void (*post_event)(void *event_ctx, const struct event_draft *d); /* any thread; or NULL */
	void *event_ctx;
};

#endif
