// SPDX-License-Identifier: GPL-2.0-or-later
// The space of all disks, and when it will be full. The cluster keeps no history, so the browser
// stores what the page has seen.

import type { Disk, Status } from "./types";

const KEPT_S = 30 * 86400;
const STEP_S = 3600;
export const MIN_SPAN_S = 600;
/** A forecast reaches at most this many times as far as the observations. */
const REACH = 100;

export interface Space {
	size: number;
	used: number;
	free: number;
	disks: number;
}

interface Observation {
	time: number;
	used: number;
	disks: number;
}

export type Forecast =
	| { kind: "unknown"; seenS: number }
	| { kind: "steady"; seenS: number }
	| { kind: "distant" | "full"; seenS: number; bytesPerDay: number; inS: number };

/** A disk that is being emptied takes nothing more. */
export function spaceOf(all: Disk[]): Space {
	const disks = all.filter(({ state }) => state === "ok");
	const size = disks.reduce((sum, disk) => sum + disk.size, 0);
	const free = disks.reduce((sum, disk) => sum + disk.free, 0);
	return { size, free, used: size - free, disks: disks.length };
}

/** Witnesses and drained nodes take no files. */
export function clusterSpace({ nodes, disks }: Status) {
	const stores = new Set(nodes.filter(({ use }) => use === "stores").map(({ name }) => name));
	return spaceOf(disks.filter(({ node }) => stores.has(node)));
}

const keyOf = (status: Status) => `cfs:space:${status.cluster}`;

function load(status: Status): Observation[] {
	try {
		const all: Observation[] = JSON.parse(localStorage.getItem(keyOf(status)) ?? "[]");
		return all.filter((one) => [one.time, one.used, one.disks].every(Number.isFinite));
	} catch {
		return [];
	}
}

let observations: Observation[] = [];

/** Keeps one observation an hour, the newest, and those on both sides of a change of disks. */
export function observeSpace(status: Status) {
	const { used, disks } = clusterSpace(status);
	const time = Math.round(Date.now() / 1000);
	observations = load(status).filter((one) => one.time > time - KEPT_S && one.time < time);
	// Missing replicas, and their rebuilding, change the use although nobody writes.
	const isWhole = [...status.filesystems, ...status.data_volumes].every(
		(fs) => fs.in_sync.length >= fs.members.length,
	);
	if (!disks || !isWhole) return;
	const [older, last] = observations.slice(-2);
	if (older?.disks === disks && last?.disks === disks && last.time - older.time < STEP_S)
		observations.pop();
	observations.push({ time, used, disks });
	try {
		localStorage.setItem(keyOf(status), JSON.stringify(observations));
	} catch {
		// The browser stores nothing, so the page keeps saying that it has seen too little.
	}
}

/** Continues the mean growth. A disk that comes or goes is no growth, so that step is left out. */
export function forecast(free: number): Forecast {
	let seenS = 0;
	let growth = 0;
	for (const [i, to] of observations.entries()) {
		const from = observations[i - 1];
		if (from?.disks !== to.disks) continue;
		seenS += to.time - from.time;
		growth += to.used - from.used;
	}
	if (seenS < MIN_SPAN_S) return { kind: "unknown", seenS };
	if (growth <= 0) return { kind: "steady", seenS };
	const bytesPerDay = (growth / seenS) * 86400;
	const inS = (free / growth) * seenS;
	if (inS > REACH * seenS) return { kind: "distant", seenS, bytesPerDay, inS: REACH * seenS };
	return { kind: "full", seenS, bytesPerDay, inS };
}
