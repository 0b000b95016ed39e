// SPDX-License-Identifier: GPL-2.0-or-later
// Filesystems and quotas.

import { cluster } from "../data/cluster";
import type { Filesystem, Quota, Usage } from "../data/types";
import { openSnapshots } from "../dialogs/snapshots";
import { bytes, count, time } from "../ui/format";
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

function usage(label: string, of: Usage, format: typeof bytes) {
	return limitOf(of) ? meter(label, of.used, limitOf(of), format) : format(of.used);
}

export function quotasCard() {
	return card("Quotas", cluster.quotas, (all) =>
		table("quotas", all.filter(hasLimit), (_, i) => i, {
			For: (quota) => `${quota.type} ${quota.name ?? quota.id}`,
			Filesystem: (quota) => quota.filesystem ?? "all",
			Space: (quota) => usage("Space", quota.bytes, bytes),
			Files: (quota) => usage("Files", quota.files, count),
		}),
	);
}
