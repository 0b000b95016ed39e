// SPDX-License-Identifier: GPL-2.0-or-later
// The figures of the whole cluster: its space, its throughput, and its processors and memory.

import { cluster } from "../data/cluster";
import { clusterSpace, forecast, MIN_SPAN_S, type Space } from "../data/space";
import type { Sample, Status } from "../data/types";
import { h, type View } from "../ui/dom";
import { bytes, count, duration, type Figure, percent, plural } from "../ui/format";
import { graph, period } from "../ui/graph";
import { badge, note } from "../ui/widgets";

const SOON_S = 14 * 86400;
const MIB = 1 << 20;

function tile(title: string, aside: string, ...body: View[]) {
	return h(
		"div",
		{ class: "card", role: "group", "aria-label": title },
		h("header", {}, h("h3", {}, title), note(aside)),
		body,
	);
}

const figure = (value: string, unit: View) => note(h("b", {}, value), " ", unit);

const isFilling = ({ warnings }: Status) =>
	warnings?.some(({ kind }) => kind === "filesystem_filling");

/** The disks keep reserves, and replicas take space, so this is less than what is free on them. */
function roomForFiles({ filesystems }: Status) {
	const known = filesystems.flatMap(({ space }) => (space ? [space.available] : []));
	return known.length > 0 && `, for up to ${bytes(Math.max(...known))} of files`;
}

function outlook({ free }: Space, status: Status) {
	const stores = status.nodes.filter(({ use, state }) => use === "stores" && state === "UP");
	const full = stores.filter((node) => node.disk_full).length;
	if (full) return badge("danger", full < stores.length ? `${plural(full, "node")} full` : "full");
	if (status.problems.some(({ kind }) => kind === "filesystem_full"))
		return badge("danger", "full");
	if (isFilling(status)) return badge("warning", "nearly full");
	const future = forecast(free);
	if (future.kind === "unknown")
		return `Too little data to say when it will be full: that takes ${duration(MIN_SPAN_S)} of observation.`;
	const seen = duration(future.seenS);
	if (future.kind === "steady") return `The use has not grown in the ${seen} observed.`;
	const growth = ` It grew by ${bytes(future.bytesPerDay)} a day in the ${seen} observed.`;
	if (future.kind === "distant") return `Not full within ${duration(future.inS)}.${growth}`;
	return [
		badge(future.inS < SOON_S ? "warning" : "plain", `full in about ${duration(future.inS)}`),
		growth,
	];
}

function spaceTile(status: Status) {
	const space = clusterSpace(status);
	const { size, used, free, disks } = space;
	if (!size) return tile("Space", "", note("No node has listed its disks."));
	const tone = (used > 0.9 * size || isFilling(status)) && "danger";
	return tile(
		"Space",
		`${bytes(used)} of ${bytes(size)} used, on ${plural(disks, "disk")}`,
		figure(bytes(free), ["free", roomForFiles(status)]),
		h("progress", { class: tone, max: size, value: used, "aria-label": "Used space" }),
		note(outlook(space, status)),
	);
}

function throughputTile({ transports }: Status) {
	const now = cluster.status.error ? undefined : cluster.traffic.at(-1);
	const rate = (n: Figure) => bytes(n) + (typeof n === "number" ? "/s" : "");
	const skipped = transports?.not_asked;
	return tile(
		"Throughput",
		skipped ? `without ${plural(skipped, "node")}` : period(cluster.traffic),
		figure(rate(now?.files), `and ${rate(now?.replication)} to replicas`),
		graph("Throughput", cluster.traffic, ({ files }) => files, MIB),
	);
}

function trend(title: string, field: keyof Sample["totals"], format: typeof count, unit: string) {
	const now =
		cluster.sample.error || cluster.status.error ? null : cluster.sample.value?.totals[field];
	return tile(
		title,
		period(cluster.history),
		figure(format(now), unit),
		graph(title, cluster.history, ({ totals }) => totals[field], 100),
	);
}

export function storageUsage(status: Status) {
	return h(
		"section",
		{
			class: cluster.status.error ? "trends storage stale" : "trends storage",
			"aria-label": "Storage",
		},
		spaceTile(status),
		throughputTile(status),
		trend("File requests", "requests_per_second", count, "a second"),
	);
}

export function computeUsage() {
	const totals = cluster.sample.value?.totals;
	return h(
		"section",
		{ class: "trends", "aria-label": "Usage" },
		trend("CPU", "cpu_percent", percent, `of ${count(totals?.cpus)} CPUs`),
		trend("Memory", "memory_percent", percent, `of ${bytes(totals?.memory_bytes)}`),
		trend("Processes", "processes", count, ""),
	);
}
