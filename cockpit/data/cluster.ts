// SPDX-License-Identifier: GPL-2.0-or-later
// All that the page knows about the cluster.

import { Feed } from "./feed";
import { observeSpace } from "./space";
import { type Rates, trafficRates } from "./traffic";
import type { ClusterEvent, Filesystem, Job, Quota, Sample, Service, Status, Tier } from "./types";

export const HISTORY_MS = 300_000;
const EVENTS_KEPT = 1000;
/** These come by the thousand on a busy cluster, and change nothing that is polled. */
const PROCESS_EVENT = /^(job-start|job-exit|pre-move|post-move|move-)/;

export interface Moment extends Omit<Sample, "processes"> {
	ms: number;
}

export const cluster = {
	isAdmin: false,
	history: [] as Moment[],
	traffic: [] as Rates[],
	status: new Feed<Status>(["status", "--json"]),
	sample: new Feed<Sample>(["top", "--json", "--iterations=0", "--delay=3s"]),
	events: new Feed<ClusterEvent[]>(["events", "--follow", "--json"]),
	filesystems: new Feed<Filesystem[]>(["fs", "list", "--json"]),
	volumes: new Feed<Filesystem[]>(["fs", "volumes", "--json"]),
	tiers: new Feed<Tier[]>(["tier", "list", "--json"]),
	quotas: new Feed<Quota[]>(["quota", "report", "--json"]),
	jobs: new Feed<{ quorum: boolean; jobs: Job[] }>(["job", "list", "--json"]),
	services: new Feed<{ services: Service[] }>(["service", "list", "--json"]),
};

export const mountPoint = () =>
	cluster.filesystems.value?.find(({ path }) => path === "/")?.directory ?? "/cluster";

export function refresh() {
	for (const feed of [cluster.status, cluster.filesystems, cluster.jobs]) feed.refresh();
}

/** After an action, which may have changed anything. */
export function refreshAll() {
	refresh();
	for (const feed of [cluster.quotas, cluster.tiers]) feed.refresh();
}

/** Asking all data volumes is costly, and shows more than the status only while one is rebuilt. */
const hasStaleVolume = () =>
	!!cluster.status.value?.data_volumes.some((v) => v.in_sync.length < v.members.length);

function observe(status: Status) {
	const rates = trafficRates(status, Date.now());
	cluster.traffic = [...cluster.traffic.filter(({ ms }) => ms > rates.ms - HISTORY_MS), rates];
	observeSpace(status);
}

function remember(sample: Sample) {
	const ms = Date.now();
	cluster.history = cluster.history.filter((moment) => moment.ms > ms - HISTORY_MS);
	cluster.history.push({ ms, totals: sample.totals, nodes: sample.nodes });
	return sample;
}

function addEvent(event: ClusterEvent, earlier: ClusterEvent[] = []) {
	if (!PROCESS_EVENT.test(event.event)) refresh();
	return [event, ...earlier.slice(0, EVENTS_KEPT - 1)];
}

export function watchCluster(isAdmin: boolean) {
	cluster.isAdmin = isAdmin;
	cluster.status.poll(5000, observe);
	cluster.sample.stream("periodic", remember);
	cluster.events.stream("sporadic", addEvent);
	cluster.filesystems.poll(10_000);
	cluster.jobs.poll(10_000);
	cluster.quotas.poll(30_000);
	if (!isAdmin) return;
	cluster.services.poll(10_000);
	cluster.tiers.poll(30_000);
	cluster.volumes.poll(10_000, undefined, hasStaleVolume);
}
