// SPDX-License-Identifier: GPL-2.0-or-later
// All that the page knows about the cluster.

import { Feed } from "./feed";
import type { ClusterEvent, Filesystem, Job, Quota, Sample, Service, Status } from "./types";

export const HISTORY_MS = 300_000;
const EVENTS_KEPT = 200;
/** These come by the thousand on a busy cluster, and change nothing that is polled. */
const PROCESS_EVENT = /^(job-start|job-exit|pre-move|post-move|move-)/;

export interface Moment extends Omit<Sample, "processes"> {
	ms: number;
}

export const cluster = {
	isAdmin: false,
	history: [] as Moment[],
	status: new Feed<Status>(["status", "--json"]),
	sample: new Feed<Sample>(["top", "--json", "--iterations=0", "--delay=3s"]),
	events: new Feed<ClusterEvent[]>(["events", "--follow", "--json"]),
	filesystems: new Feed<Filesystem[]>(["fs", "list", "--json"]),
	quotas: new Feed<Quota[]>(["quota", "report", "--json"]),
	jobs: new Feed<{ quorum: boolean; jobs: Job[] }>(["job", "list", "--json"]),
	services: new Feed<{ services: Service[] }>(["service", "list", "--json"]),
};

export function refresh() {
	for (const feed of [cluster.status, cluster.filesystems, cluster.jobs]) feed.refresh();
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
	cluster.status.poll(5000);
	cluster.sample.stream("periodic", remember);
	cluster.events.stream("sporadic", addEvent);
	cluster.filesystems.poll(10_000);
	cluster.jobs.poll(10_000);
	cluster.quotas.poll(30_000);
	if (isAdmin) cluster.services.poll(10_000);
}
