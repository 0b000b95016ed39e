// SPDX-License-Identifier: GPL-2.0-or-later
// Adds and removes a disk, and records its class.

import { cluster } from "../data/cluster";
import { need } from "../data/command";
import type { Disk, Filesystem } from "../data/types";
import { choices, type Field } from "../ui/form";
import { bytes, plural } from "../ui/format";
import { note, notice } from "../ui/widgets";
import { act } from "./act";
import { openOrder, prepareOrder } from "./order";

export const diskName = ({ dir, node }: Disk) => `${dir} on ${node}`;

/** The names of data volumes mean nothing to users. */
export function replicaNames(names: string[]) {
	const own = names.filter((name) => !name.startsWith("."));
	const volumes = names.length - own.length;
	return [...own, ...(volumes ? [plural(volumes, "data volume")] : [])].join(", ");
}

const diskArgs = (
	verb: string,
	{ node, dir }: Pick<Disk, "node" | "dir">,
	...options: string[]
) => [...["disk", verb, `--node=${node}`, ...options], ...["--", dir]];

export function openNewDisk() {
	const nodes = cluster.status.value?.nodes.filter(({ state }) => state === "UP") ?? [];
	openOrder("Add a disk", {
		verb: "Add",
		intro: () => note("First format the disk, and mount it on its node, also at boot."),
		fields: [
			{ name: "node", label: "Node", choices: nodes.map(({ name }) => [name, name]) },
			{
				name: "dir",
				label: "Directory",
				placeholder: "/mnt/disk2",
				hint: "It must be empty, and writable only by root.",
				isRequired: true,
			},
		],
		args(form) {
			if (!form.get("dir").startsWith("/"))
				throw new Error("Give the whole path, beginning with /.");
			return diskArgs("add", { node: form.get("node"), dir: form.get("dir") });
		},
		done: () => "The disk is added",
	});
}

export const reuseDisk = (disk: Disk) => act(`use ${diskName(disk)}`, diskArgs("add", disk));

export function openDiskClass(disk: Disk) {
	const classes = choices({ ssd: "SSD", hdd: "Hard disk" });
	openOrder(`Class of ${diskName(disk)}`, {
		verb: "Save",
		intro: () => note("A filesystem's settings say which class of disks it uses."),
		fields: [{ name: "class", label: "Class", value: disk.class ?? "hdd", choices: classes }],
		args: (form) => [...diskArgs("set", disk), `class=${form.get("class")}`],
		done: () => "The class is recorded",
	});
}

/** Those replicas on the disk that have changes which no other replica has. */
async function lastReplicas(disk: Disk, signal: AbortSignal) {
	const lists = ["list", "volumes"].map((verb) =>
		need<Filesystem[]>(["fs", verb, "--json"], signal),
	);
	return (await Promise.all(lists))
		.flat()
		.filter((fs) => disk.replicas.includes(fs.name) && !fs.stripe)
		.filter((fs) => fs.in_sync.every((node) => node === disk.node));
}

function workingLosses(disk: Disk) {
	return notice(
		"warning",
		`The cluster loses ${bytes(disk.size)} of space, and no data`,
		disk.replicas.length
			? `These replicas move to other disks first: ${replicaNames(disk.replicas)}.`
			: "The disk has no replicas.",
		"Keep the disk mounted until the page no longer shows it as emptying.",
	);
}

function failedLosses(disk: Disk, last: Filesystem[], givesUp: boolean) {
	const names = (all: Filesystem[]) => replicaNames(all.map(({ name }) => name));
	const stale = names(last.filter(({ members }) => members.length > 1));
	const alone = names(last.filter(({ members }) => members.length === 1));
	const rebuilt = replicaNames(
		disk.replicas.filter((name) => !last.some((fs) => fs.name === name)),
	);
	return notice(
		last.length ? "danger" : "warning",
		`The disk has failed: ${disk.error}`,
		rebuilt && `These replicas are lost, and are rebuilt from the others: ${rebuilt}.`,
		stale && givesUp && `The newest changes are LOST for good in: ${stale}.`,
		stale &&
			!givesUp &&
			`These keep waiting for the disk, which has their newest changes: ${stale}.`,
		alone && `These have no other replica, and are lost unless the disk returns: ${alone}.`,
		!disk.replicas.length && "It has no replicas.",
	);
}

export function openDiskRemoval(known: Disk) {
	prepareOrder(`Remove ${diskName(known)}`, async (signal) => {
		const all = await need<Disk[]>(["disk", "list", "--json", `--node=${known.node}`], signal);
		const disk = all.find(({ dir }) => dir === known.dir);
		if (!disk) throw new Error("The node no longer has this disk.");
		const last = disk.error ? await lastReplicas(disk, signal) : [];
		const giveUp: Field = {
			name: "give-up",
			kind: "checkbox",
			label: "The disk is gone for good: continue with older replicas",
		};
		return {
			verb: "Remove",
			fields: last.some(({ members }) => members.length > 1) ? [giveUp] : [],
			losses: (form) =>
				disk.error ? failedLosses(disk, last, !!form.get("give-up")) : workingLosses(disk),
			args: (form) =>
				diskArgs("remove", disk, "--no-wait", ...(form.get("give-up") ? ["--give-up"] : [])),
			done: () => "The removal has begun",
		};
	});
}
