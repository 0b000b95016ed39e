// SPDX-License-Identifier: GPL-2.0-or-later
// Filesystems and quotas.

import { cluster } from "../data/cluster";
import type { Filesystem, Quota, Usage } from "../data/types";
import { openSnapshots } from "../dialogs/snapshots";
import { bytes, count, duration, time } from "../ui/format";
import { badge, button, card, meter, note, table } from "../ui/widgets";

function replica({ node, state }: Filesystem["members"][number]) {
	const member = cluster.status.value?.nodes.find(({ name }) => name === node);
	if (member && member.state !== "UP") return badge("danger", `${node} down`);
	return badge(/^(serves|in.sync)$/.test(state) ? "good" : "warning", `${node} ${state}`);
}

function replicas(fs: Filesystem) {
	if (fs.type === "shared") return badge("plain", "external");
	return [fs.unserved && badge("danger", "not served"), fs.members.map(replica), note(fs.pending)];
}

function snapshots(fs: Filesystem) {
	const known = cluster.status.value?.filesystems.find(({ name }) => name === fs.name)?.snapshots;
	return [count(known?.count), known?.newest ? note(`newest ${time(known.newest)}`) : null];
}

export function filesystemsCard() {
	return card("Filesystems", cluster.filesystems, (all) =>
		table("filesystems", all, (fs) => fs.name, {
			Name: (fs) => [fs.name, note(fs.path)],
			Replicas: replicas,
			Data: (fs) => bytes(fs.bytes),
			"Disk space": (fs) => meter("Disk space", fs.used, fs.size),
			Snapshots: snapshots,
			"": (fs) =>
				cluster.isAdmin &&
				fs.type === "cfs" &&
				button("Snapshot", fs.name, () => openSnapshots(fs.name)),
		}),
	);
}

const limitOf = ({ soft, hard }: Usage) => soft ?? hard;
const hasLimit = (quota: Quota) => (limitOf(quota.bytes) ?? limitOf(quota.files)) !== null;
const shareOf = (of: Usage) => of.used / (limitOf(of) || Infinity);
const fullness = (quota: Quota) => Math.max(shareOf(quota.bytes), shareOf(quota.files));
const fullestFirst = (a: Quota, b: Quota) => fullness(b) - fullness(a);

function grace({ grace_s }: Usage) {
	if (grace_s === null) return null;
	return grace_s
		? badge("warning", `grace ends in ${duration(grace_s)}`)
		: badge("danger", "grace has ended");
}

function usage(label: string, of: Usage, format: typeof bytes) {
	if (!limitOf(of)) return format(of.used);
	const hard = of.hard === null ? "no hard limit" : `hard limit ${format(of.hard)}`;
	return [
		meter(label, of.used, limitOf(of), format),
		of.soft !== null && note(grace(of), `soft limit; ${hard}`),
	];
}

export function quotasCard() {
	return card("Quotas", cluster.quotas, (all) =>
		table("quotas", all.filter(hasLimit).sort(fullestFirst), (_, i) => i, {
			For: (quota) => `${quota.type} ${quota.name ?? quota.id}`,
			Filesystem: (quota) => quota.filesystem ?? "all",
			Space: (quota) => usage("Space", quota.bytes, bytes),
			Files: (quota) => usage("Files", quota.files, count),
		}),
	);
}
