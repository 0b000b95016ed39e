// SPDX-License-Identifier: GPL-2.0-or-later
// Declared jobs and services.

import { cluster } from "../data/cluster";
import { isDegraded } from "../data/problems";
import type { Job } from "../data/types";
import { act } from "../dialogs/act";
import { fullName, openDefinition, openJobRemoval, openNewJob } from "../dialogs/job";
import { openLog } from "../dialogs/log";
import { prose } from "../ui/commands";
import { Filter } from "../ui/filter";
import { count, exactTime, UNKNOWN } from "../ui/format";
import { badge, button, buttons, card, note, table } from "../ui/widgets";

const filter = new Filter("Filter jobs");

const urgency = (job: Job) => Number(job.down) * (isDegraded(job) ? 1 : 2);
const stateOf = (job: Job) => (isDegraded(job) ? "degraded" : job.state);
const nodesOf = (job: Job) => [...new Set(job.copies.flatMap(({ node }) => node ?? []))].join(", ");
const scheduleOf = (job: Job) =>
	job.calendar ?? (job.every_seconds ? `every ${exactTime(job.every_seconds)}` : null);

function toneOf(job: Job) {
	if (job.down) return isDegraded(job) ? "warning" : "danger";
	return job.state === "running" ? "good" : "plain";
}

function actions(job: Job) {
	const name = fullName(job);
	const order = (label: string, verb: string) =>
		button(label, name, () => act(`${verb} ${name}`, ["job", verb, "--", name]));
	const runNow = () =>
		act(`run ${name}`, ["job", "restart", "--", name], `${name} is told to run now`);
	const hasEnded = ["stopped", "finished", "failed"].includes(job.state);
	return buttons(
		job.state === "scheduled" && button("Run now", name, runNow),
		hasEnded ? order("Start", "start") : order("Stop", "stop"),
		// Its other copies, or its schedule, go on.
		job.state === "failed" && order("Stop", "stop"),
		button("Log", name, () => openLog(name)),
		button("Definition", `of ${name}`, () => openDefinition(job)),
		button("Remove", name, () => openJobRemoval(job)),
	);
}

const COLUMNS = {
	Name: (job: Job) => [job.name, note(job.owner)],
	State: (job: Job) => [badge(toneOf(job), stateOf(job)), job.reason && note(prose(job.reason))],
	Copies: (job: Job) => [`${job.running} of ${job.count}`, note(nodesOf(job))],
	Schedule: (job: Job) => scheduleOf(job) ?? UNKNOWN,
	"": actions,
};

function jobsTable({ jobs }: { jobs: Job[] }) {
	const found = filter.select(
		jobs,
		(job) => `${fullName(job)} ${stateOf(job)} ${nodesOf(job)} ${job.description ?? ""}`,
	);
	found.sort((a, b) => urgency(b) - urgency(a));
	return table("declared jobs", found, fullName, COLUMNS, filter.excuse);
}

export function jobsCard() {
	const { value, error } = cluster.jobs;
	const doubt = value?.quorum === false ? "The cluster has no quorum." : "";
	return card("Jobs", { value, error: error || doubt }, jobsTable, [
		filter.view(value?.jobs.length ?? 0),
		button("New job", "", openNewJob),
	]);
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
