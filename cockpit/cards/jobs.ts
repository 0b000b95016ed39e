// SPDX-License-Identifier: GPL-2.0-or-later
// Declared jobs and services.

import { cluster } from "../data/cluster";
import type { Job } from "../data/types";
import { act } from "../dialogs/act";
import { openLog } from "../dialogs/log";
import { count, UNKNOWN } from "../ui/format";
import { badge, button, card, note, table } from "../ui/widgets";

const fullName = (job: Job) => `${job.owner}/${job.name}`;
const downFirst = (a: Job, b: Job) => Number(b.down) - Number(a.down);
const toneOf = (job: Job) => (job.down ? "danger" : job.state === "running" ? "good" : "plain");
const nodesOf = (job: Job) => [...new Set(job.copies.flatMap(({ node }) => node ?? []))].join(", ");

function buttons(job: Job) {
	const name = fullName(job);
	const order = (label: string, verb: string) =>
		button(label, name, () => act(`${verb} ${name}`, ["job", verb, "--", name]));
	const hasEnded = ["stopped", "finished", "failed"].includes(job.state);
	return [
		hasEnded ? order("Start", "start") : order("Stop", "stop"),
		// Its other copies, or its schedule, go on.
		job.state === "failed" && order("Stop", "stop"),
		button("Log", name, () => openLog(name)),
	];
}

export function jobsCard() {
	const { value, error } = cluster.jobs;
	const doubt = value?.quorum === false ? "The cluster has no quorum." : "";
	return card("Jobs", { value, error: error || doubt }, ({ jobs }) =>
		table("declared jobs", [...jobs].sort(downFirst), fullName, {
			Name: (job) => [job.name, note(job.owner)],
			State: (job) => [badge(toneOf(job), job.state), note(job.reason)],
			Copies: (job) => [`${job.running} of ${job.count}`, note(nodesOf(job))],
			"": buttons,
		}),
	);
}

export function servicesCard() {
	return card("Services", cluster.services, ({ services }) =>
		table("services", services, (s) => s.name, {
			Name: (s) => s.name,
			Address: (s) => [s.address, s.port !== null && note(`${s.protocol} port ${s.port}`)],
			State: (s) => badge(s.state === "up" ? "good" : "warning", s.state),
			Director: (s) => s.director ?? UNKNOWN,
			Connections: (s) => count(s.connections),
		}),
	);
}
