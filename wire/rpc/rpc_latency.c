/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rpc/rpc_latency.h"

#include "common/bytes.h"
#include "wire/rpc/rpc_internal.h"

uint64_t latency_bound_us(size_t bucket)
{
	static const uint32_t bounds[LATENCY_BUCKETS - 1] = {
		100,   250,    500,    1000,   2500,	5000,	 10000,	  25000,
		50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000,
	};

	return bucket < ARRAY_LEN(bounds) ? bounds[bucket] : UINT64_MAX;
}

/* Requests that wait by design, such as locks, would hide the others. */
enum latency_kind latency_kind_of(uint16_t type)
{
	switch (type) {
	case MSG_fsync:
		return LATENCY_FSYNC;
	case MSG_read:
		return LATENCY_READ;
	case MSG_write:
	case MSG_ship:
		return LATENCY_WRITE;
	case MSG_lookup:
	case MSG_getattr:
	case MSG_setattr:
	case MSG_create:
	case MSG_mknod:
	case MSG_symlink:
	case MSG_link:
	case MSG_unlink:
	case MSG_rmdir:
	case MSG_rename:
	case MSG_readlink:
	case MSG_open:
	case MSG_readdir:
	case MSG_getxattr:
	case MSG_setxattr:
	case MSG_listxattr:
	case MSG_removexattr:
		return LATENCY_METADATA;
	default:
		return LATENCY_KINDS;
	}
}

void latencies_add(struct latencies *l, enum latency_kind kind, uint64_t time_us)
{
	size_t bucket = 0;

	while (time_us > latency_bound_us(bucket))
		bucket++;
	atomic_fetch_add_explicit(&l->of[kind][bucket], 1, memory_order_relaxed);
	atomic_fetch_add_explicit(&l->of[kind][LATENCY_SUM], time_us, memory_order_relaxed);
}

static void on_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	uint8_t bytes[LATENCY_KINDS][LATENCY_FIELDS][8];
	struct latencies *l = ctx;

	(void)conn;
	(void)msg;
	for (size_t kind = 0; kind < LATENCY_KINDS; kind++)
		for (size_t i = 0; i < LATENCY_FIELDS; i++)
			put_le64(bytes[kind][i], l->of[kind][i]);
	rpc_reply(rq, 0, &(struct msg_latency_get_rep){ { bytes, sizeof(bytes) } });
}

void rpc_measure_latencies(struct rpc *rpc, struct latencies *l)
{
	rpc->latencies = l;
	if (l)
		rpc_handle(rpc, MSG_latency_get, on_get, l);
}
