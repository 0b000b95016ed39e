// SPDX-License-Identifier: GPL-2.0-or-later
// The disks of all nodes, and the tiers.

import { cluster } from "../data/cluster";
import type { Disk, Status } from "../data/types";
import {
	diskName,
	openDiskClass,
	openDiskRemoval,
	openNewDisk,
	replicaNames,
	reuseDisk,
} from "../dialogs/disk";
import { prose } from "../ui/commands";
import { Filter } from "../ui/filter";
import { bytes, exactTime, plural, UNKNOWN } from "../ui/format";
import { badge, button, buttons, card, meter, note, table } from "../ui/widgets";

const filter = new Filter("Filter disks");

const fullness = ({ size, free }: Disk) => (size ? 1 - free / size : 0);
const isTroubled = (disk: Disk) =>
	!!disk.error || disk.state === "emptying" || fullness(disk) > 0.9;

function state(disk: Disk) {
	if (disk.state === "ok" && !disk.error && fullness(disk) > 0.9) {
		const node = cluster.status.value?.nodes.find(({ name }) => name === disk.node);
		return node?.disk_full ? badge("danger", "full") : badge("warning", "nearly full");
	}
	const tone = disk.state === "ok" ? "good" : disk.state === "unused" ? "plain" : "warning";
	return [
		disk.error && badge("danger", "failed"),
		!(disk.error && /^(ok|failed)$/.test(disk.state)) && badge(tone, disk.state),
		note(disk.error),
	];
}

function actions(disk: Disk) {
	if (!cluster.isAdmin) return null;
	const name = diskName(disk);
	const isLeaving = disk.state === "emptying" || disk.state === "unused";
	return buttons(
		!disk.error && button("Class", `of ${name}`, () => openDiskClass(disk)),
		isLeaving && !disk.error
			? button("Use again", name, () => reuseDisk(disk))
			: button("Remove", name, () => openDiskRemoval(disk)),
	);
}

const COLUMNS = {
	Disk: diskName,
	Class: (disk: Disk) =>
		disk.class ? disk.class.toUpperCase() + (disk.class_guessed ? " (guessed)" : "") : UNKNOWN,
	State: state,
	Space: (disk: Disk) => meter("Space", disk.size - disk.free, disk.size),
	Replicas: (disk: Disk) => replicaNames(disk.replicas) || UNKNOWN,
	"": actions,
};

function disksTable({ disks, nodes }: Status) {
	const found = filter.select(disks, (disk) => `${diskName(disk)} ${disk.class} ${disk.state}`);
	if (found.length > 8) found.sort((a, b) => Number(isTroubled(b)) - Number(isTroubled(a)));
	const listed = new Set(disks.map(({ node }) => node));
	const silent = nodes.filter(({ name, state }) => state !== "NEVERUP" && !listed.has(name));
	const names =
		silent.length > 3 ? plural(silent.length, "node") : silent.map(({ name }) => name).join(", ");
	return [
		table("disks", found, diskName, COLUMNS, filter.excuse),
		names && note(`The disks of ${names} are unknown, and do not count for the space.`),
	];
}

export function disksCard() {
	return card("Disks", cluster.status, disksTable, [
		filter.view(cluster.status.value?.disks.length),
		cluster.isAdmin && button("Add a disk", "", openNewDisk),
	]);
}

export function tiersCard() {
	if (!cluster.tiers.value?.length) return null;
	return card("Tiers", cluster.tiers, (tiers) =>
		table("tiers", tiers, (tier) => tier.name, {
			Name: (tier) => [tier.name, tier.default && " (default)", note(tier.url)],
			State: (tier) => [
				badge(tier.state === "ok" ? "good" : "warning", tier.state),
				tier.problem && note(prose(tier.problem)),
			],
			Data: (tier) => [
				`${tier.complete ? "" : "at least "}${bytes(tier.bytes)}`,
				tier.garbage > 0 && note(`${bytes(tier.garbage)} to delete`),
			],
			"Used by": (tier) =>
				tier.filesystems.map((fs) => `${fs.name} after ${exactTime(fs.cold_after)}`).join(", ") ||
				UNKNOWN,
		}),
	);
}
