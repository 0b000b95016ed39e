// SPDX-License-Identifier: GPL-2.0-or-later
// The filesystems, with their replicas, snapshots and scrubs.

import { cluster } from "../data/cluster";
import type { Filesystem } from "../data/types";
import { openNewFilesystem, openSettings } from "../dialogs/filesystem";
import { openScrub } from "../dialogs/scrub";
import { openSnapshots } from "../dialogs/snapshots";
import { prose } from "../ui/commands";
import { Filter } from "../ui/filter";
import { bytes, count, percent, plural, time, UNKNOWN } from "../ui/format";
import { badge, button, buttons, card, note, table } from "../ui/widgets";

const filter = new Filter("Filter filesystems");

const integrityOf = (fs: Filesystem) =>
	cluster.status.value?.filesystems.find(({ name }) => name === fs.name);

function replica({ node, state }: Filesystem["members"][number]) {
	const member = cluster.status.value?.nodes.find(({ name }) => name === node);
	if (member && member.state !== "UP") return badge("danger", `${node} down`);
	return badge(/^(serves|in.sync)$/.test(state) ? "good" : "warning", `${node} ${state}`);
}

function replicas(fs: Filesystem) {
	if (fs.type === "shared") return badge("plain", "external");
	return [
		fs.unserved && badge("danger", "not served"),
		fs.members.map(replica),
		fs.pending && note(prose(fs.pending)),
	];
}

function data(fs: Filesystem) {
	const tiers = fs.data?.tiers.filter((tier) => tier.bytes) ?? [];
	return [
		bytes(fs.bytes),
		fs.files !== undefined && note(plural(fs.files, "file")),
		!!fs.data?.coded && note(`${bytes(fs.data.coded)} coded`),
		tiers.map((tier) => note(`${bytes(tier.bytes)} in ${tier.name}`)),
	];
}

function snapshots(fs: Filesystem) {
	const known = integrityOf(fs)?.snapshots;
	return [count(known?.count), known?.newest ? note(`newest ${time(known.newest)}`) : null];
}

function scrubs(fs: Filesystem) {
	const { scrub, damaged } = integrityOf(fs) ?? {};
	if (!scrub) return UNKNOWN;
	const { running, last } = scrub;
	const result = last?.complete ? "clean" : last ? badge("warning", "incomplete") : "none yet";
	const share = running && Math.min(100, (100 * running.bytes) / (running.bytes_total || 1));
	return [
		damaged ? badge("danger", "damaged") : result,
		note(running ? `running, ${percent(share)}` : last && time(last.ended)),
	];
}

function actions(fs: Filesystem) {
	if (!cluster.isAdmin || fs.type !== "cfs") return null;
	const integrity = integrityOf(fs);
	return buttons(
		button("Snapshots", `of ${fs.name}`, () => openSnapshots(fs)),
		integrity && button("Scrub", fs.name, () => openScrub(integrity)),
		button("Settings", `of ${fs.name}`, () => openSettings(fs.name)),
	);
}

const COLUMNS = {
	Name: (fs: Filesystem) => [fs.name, note(fs.directory ?? fs.path)],
	Replicas: replicas,
	Data: data,
	Snapshots: snapshots,
	"Last scrub": scrubs,
	"": actions,
};

export function filesystemsCard() {
	const isFine = (fs: Filesystem) => Number(!fs.unserved && !fs.pending);
	const all = [...(cluster.filesystems.value ?? [])];
	if (all.length > 8) all.sort((a, b) => isFine(a) - isFine(b));
	const found = filter.select(all, (fs) => `${fs.name} ${fs.directory}`);
	return card(
		"Filesystems",
		cluster.filesystems,
		() => table("filesystems", found, (fs) => fs.name, COLUMNS, filter.excuse),
		[filter.view(all.length), cluster.isAdmin && button("New filesystem", "", openNewFilesystem)],
	);
}
