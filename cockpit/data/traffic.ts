// SPDX-License-Identifier: GPL-2.0-or-later
// Turns the byte counters of the links between nodes into rates.

import type { Status } from "./types";

/** Bytes a second. They are null while unknown. */
export interface Rates {
	ms: number;
	/** Between mounts and the nodes that serve them. */
	files: number | null;
	replication: number | null;
}

const MAX_GAP_MS = 30_000;

let before = { ms: 0, counters: new Map<string, number>() };

/** The rates since the last call. A link counts if both calls saw it, and it has not restarted. */
export function trafficRates({ transports }: Status, ms: number): Rates {
	const counters = new Map<string, number>();
	const sums: Record<string, number> = {};
	for (const { from, to, kind, tcp_bytes, rdma_bytes } of transports?.links ?? []) {
		const key = `${from} ${to} ${kind}`;
		const now = tcp_bytes + rdma_bytes;
		counters.set(key, now);
		sums[kind] = (sums[kind] ?? 0) + Math.max(0, now - (before.counters.get(key) ?? now));
	}
	const spanMs = ms - before.ms;
	const isKnown = transports && spanMs > 0 && spanMs <= MAX_GAP_MS;
	const rate = (kind: string) => (isKnown ? Math.round(((sums[kind] ?? 0) * 1000) / spanMs) : null);
	before = { ms, counters };
	return { ms, files: rate("mounts"), replication: rate("replication") };
}
