// SPDX-License-Identifier: GPL-2.0-or-later
// The verdict, each problem with its remedy, and the graphs of the whole cluster.

import { cluster } from "../data/cluster";
import type { Sample, Status } from "../data/types";
import { h } from "../ui/dom";
import { bytes, count, percent } from "../ui/format";
import { graph, period } from "../ui/graph";
import { badge, note, notice, shorten } from "../ui/widgets";

const TONES = { healthy: "good", degraded: "warning", down: "danger" } as const;

/** The first problem of each kind comes first, so that many of one kind hide no other. */
function problems({ problems }: Status) {
	const kinds = problems.map(({ kind }) => kind);
	const firsts = problems.filter(({ kind }, i) => kinds.indexOf(kind) === i);
	return [...new Set([...firsts, ...problems])].map(({ severity, text, remedy }) =>
		notice(severity === "down" ? "danger" : "warning", text, remedy),
	);
}

/** These leave the cluster healthy. */
function warnings(status: Status) {
	const filling = status.nodes.filter((node) => node.disk_filling);
	const risks = status.health === "healthy" ? status.risks : [];
	const { value, error } = cluster.jobs;
	// Those of root are among the problems.
	const jobs = value?.quorum && !error ? value.jobs.filter(({ down, uid }) => down && uid) : [];
	return [
		...filling.map(({ name }) =>
			notice("warning", `a disk of ${name} is nearly full`, "Delete files, or run cfs disk add."),
		),
		...risks.map(({ node, filesystem, remedy }) =>
			notice("warning", `a failure of ${node} would stop ${filesystem ?? "the cluster"}`, remedy),
		),
		...jobs.map(({ owner, name, reason }) =>
			notice("warning", `the job ${owner}/${name} is down`, reason),
		),
	];
}

function verdict(status: Status) {
	const up = status.nodes.filter(({ state }) => state === "UP").length;
	const leader = status.leader ? `led by ${status.leader}` : "no leader";
	return [
		badge(TONES[status.health], status.health),
		note(`${up} of ${status.nodes.length} nodes up, ${leader}`),
	];
}

export function healthCard() {
	const { value, error } = cluster.status;
	const status = error ? undefined : value;
	const remedy = value
		? "The page shows the last known state, and keeps asking. Check cfsd and the network on this machine."
		: "Check cfsd and the network on this machine. If it has no cluster yet, run cfs up.";
	return h(
		"section",
		{ "aria-label": "Health" },
		h("header", {}, h("h1", {}, `Cluster ${value?.cluster ?? ""}`), status && verdict(status)),
		status &&
			!cluster.isAdmin &&
			note("Drains, snapshots, services and other users' jobs need administrative access."),
		error && notice("danger", "The cluster does not answer", error, remedy),
		status && shorten("problems", [...problems(status), ...warnings(status)], 4),
	);
}

function trend(title: string, field: keyof Sample["totals"], format: typeof count, unit: string) {
	const now =
		cluster.sample.error || cluster.status.error ? null : cluster.sample.value?.totals[field];
	return h(
		"div",
		{ class: "card" },
		h("header", {}, h("h3", {}, title), note(period(cluster.history))),
		note(h("b", {}, format(now)), ` ${unit}`),
		graph(title, cluster.history, ({ totals }) => totals[field], 100),
	);
}

export function trendCards() {
	const totals = cluster.sample.value?.totals;
	return h(
		"section",
		{ class: "trends", "aria-label": "Usage" },
		trend("CPU", "cpu_percent", percent, `of ${count(totals?.cpus)} CPUs`),
		trend("Memory", "memory_percent", percent, `of ${bytes(totals?.memory_bytes)}`),
		trend("Processes", "processes", count, ""),
		trend("File requests", "requests_per_second", count, "a second"),
	);
}
