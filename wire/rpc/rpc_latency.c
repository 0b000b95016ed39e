/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rpc/rpc_latency.h"

#include "common/bytes.h"
#include "wire/message.h"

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

void latencies_pack(const struct latencies *l, uint8_t ret_bytes[LATENCIES_PACKED_SIZE])
{
	for (size_t kind = 0; kind < LATENCY_KINDS; kind++)
		for (size_t i = 0; i < LATENCY_FIELDS; i++, ret_bytes += 8)
			put_le64(ret_bytes, l->of[kind][i]);
}
