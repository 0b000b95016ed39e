/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How long a server takes from a file request to its reply, as histograms for `latency_get`. */
#ifndef CFS_WIRE_RPC_LATENCY_H
#define CFS_WIRE_RPC_LATENCY_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* The kinds and the buckets are wire format. */
enum latency_kind { LATENCY_FSYNC, LATENCY_READ, LATENCY_WRITE, LATENCY_METADATA, LATENCY_KINDS };

enum {
	LATENCY_BUCKETS = 17, /* the last one has no bound */
	LATENCY_SUM = LATENCY_BUCKETS, /* of all times, in microseconds */
	LATENCY_FIELDS,
	LATENCIES_PACKED_SIZE = 8 * LATENCY_KINDS * LATENCY_FIELDS,
};

/* Starts as zeros. All threads may add to it. A request counts in one bucket only. */
struct latencies {
	_Atomic uint64_t of[LATENCY_KINDS][LATENCY_FIELDS];
};

struct rpc;

/* The longest time that counts in BUCKET. */
uint64_t latency_bound_us(size_t bucket);
/* LATENCY_KINDS: messages of this type are not measured. */
enum latency_kind latency_kind_of(uint16_t type);
void latencies_add(struct latencies *l, enum latency_kind kind, uint64_t time_us);
void latencies_pack(const struct latencies *l, uint8_t ret_bytes[LATENCIES_PACKED_SIZE]);
/* In rpc.c. RPC and its later branches measure into L, which must outlive them; or not, if NULL. */
void rpc_measure_latencies(struct rpc *rpc, struct latencies *l);

#endif
