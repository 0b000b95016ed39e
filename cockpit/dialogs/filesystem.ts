// SPDX-License-Identifier: GPL-2.0-or-later
// Creates a filesystem, and changes its settings.

import { cluster, mountPoint } from "../data/cluster";
import { ask, need } from "../data/command";
import type { Filesystem, Tier } from "../data/types";
import { choices, type Field, type Form } from "../ui/form";
import { exactBytes, exactTime, plural } from "../ui/format";
import { note, notice } from "../ui/widgets";
import { openOrder, prepareOrder } from "./order";

const COPIES = [1, 2, 3, 4, 5, 6, 7, 8].map((n): [string, string] => [
	String(n),
	n === 1 ? "1, which survives no failure" : `${n}, which survive ${plural(n - 1, "failure")}`,
]);
const SPREAD = choices({
	auto: "Once there are more disks than replicas",
	on: "On",
	off: "Off",
});
const CLASSES = choices({ auto: "Automatic", any: "Any disk", ssd: "SSDs", hdd: "Hard disks" });
const TIME_HINT = "Such as 10min, 12h or 30d.";

export function openNewFilesystem() {
	const path = (form: Form) => form.get("at") || `${mountPoint()}/${form.get("name")}`;
	const nodes = cluster.status.value?.nodes.slice(0, 2).map(({ name }) => name);
	openOrder("New filesystem", {
		verb: "Create",
		intro: () => note("It appears on all nodes, and belongs to root."),
		fields: [
			{ name: "name", label: "Name", isRequired: true },
			{
				name: "at",
				label: "Path",
				placeholder: `${mountPoint()}/NAME`,
				hint: "It must not exist yet.",
			},
			{
				name: "copies",
				label: "Replicas",
				choices: [["", "One on each node, up to 3"], ...COPIES],
			},
			{ name: "spread", label: "Spread large files over all disks", choices: SPREAD },
			{
				name: "on",
				label: "Nodes",
				placeholder: "CFS chooses them",
				hint: `Such as ${nodes?.join(",")}. A replica on a chosen node is never rebuilt elsewhere.`,
				isWide: true,
			},
		],
		args: (form) => [
			...["fs", "create", `--at=${path(form)}`],
			...form.options("copies", "on"),
			...(form.changed().includes("spread") ? form.options("spread") : []),
			...["--", form.get("name")],
		],
		done: (form) => `The filesystem ${form.get("name")} is created`,
	});
}

function delay(name: string, label: string, seconds: number): Field {
	return { name, label, value: exactTime(seconds), hint: TIME_HINT };
}

function replicaFields(fs: Filesystem): Field[] {
	const ack = choices({ node: "At once (faster)", copies: "When all replicas have it" });
	return [
		{
			heading: "Replicas",
			name: "copies",
			label: "Number",
			value: String(fs.copies),
			choices: COPIES,
		},
		{ name: "class", label: "Disks", value: fs.class, choices: CLASSES },
		{ name: "ack", label: "A change returns", value: fs.ack, choices: ack },
		{
			name: "rate",
			label: "Bytes a second for a rebuild",
			value: fs.rate === null ? "default" : fs.rate ? exactBytes(fs.rate) : "none",
			suggestions: ["default", "none"],
			hint: "Such as 50M, or none for no limit.",
		},
	];
}

function dataFields(fs: Filesystem): Field[] {
	const pack = choices({ auto: "When the replicas are large or full", on: "On", off: "Off" });
	return [
		{
			heading: "Spreading",
			name: "spread",
			label: "Spread large files over all disks",
			value: fs.spread,
			choices: SPREAD,
		},
		delay("spread-after", "Spread small writes after", fs.spread_after_seconds),
		{ name: "data-class", label: "Disks for spread data", value: fs.data_class, choices: CLASSES },
		{
			heading: "Packing and erasure coding",
			name: "pack",
			label: "Spread small files too",
			value: fs.pack,
			choices: pack,
		},
		delay("pack-after", "Pack a quiet file after", fs.pack_after_seconds),
		{
			name: "code",
			label: "Erasure code",
			value: fs.code,
			isRequired: true,
			suggestions: ["off", "auto", "2+2", "4+2", "8+3"],
			hint: "off, auto or K+M, which needs K+M nodes and survives the loss of M.",
		},
		delay("code-after", "Code data after", fs.code_after_seconds),
	];
}

function tierFields(fs: Filesystem, tiers: Tier[]): Field[] {
	if (!tiers.length) return [];
	const useOf = (tier?: Tier) => tier?.filesystems.find(({ name }) => name === fs.name);
	const tier = tiers.find(useOf);
	const coldAfter = useOf(tier)?.cold_after;
	const names = ["none", ...tiers.map(({ name }) => name)];
	return [
		{
			heading: "Tier",
			name: "tier",
			label: "Offload unused data to",
			value: tier?.name ?? "none",
			choices: names.map((name) => [name, name]),
		},
		{
			name: "cold-after",
			label: "Offload after",
			value: coldAfter ? exactTime(coldAfter) : "",
			placeholder: "30d",
			hint: TIME_HINT,
			isShown: (form) => form.get("tier") !== "none",
		},
	];
}

function risks(fs: Filesystem, form: Form) {
	const copies = Number(form.get("copies"));
	const startsCoding = fs.code === "off" && !["", "off"].includes(form.get("code"));
	if (copies >= fs.copies && !startsCoding) return null;
	return notice(
		"warning",
		"This changes how the data is protected",
		copies < fs.copies &&
			`${fs.name} will have ${plural(copies, "replica")} instead of ${fs.copies}.`,
		startsCoding && "The backup of one node does not hold coded files.",
	);
}

export function openSettings(name: string) {
	prepareOrder(`Settings of ${name}`, async (signal) => {
		const [fs, tiers] = await Promise.all([
			need<Filesystem>(["fs", "show", "--json", "--", name], signal),
			ask<Tier[]>(["tier", "list", "--json"], signal),
		]);
		return {
			verb: "Save",
			intro: () => note("Data moves in the background, while programs use it."),
			fields: [...replicaFields(fs), ...dataFields(fs), ...tierFields(fs, tiers.value ?? [])],
			losses: (form) => risks(fs, form),
			args(form) {
				const settings = form.changed().map((key) => `${key}=${form.get(key) || "default"}`);
				return settings.length ? ["fs", "set", "--no-wait", "--", name, ...settings] : undefined;
			},
			done: () => `The settings of ${name} are saved`,
		};
	});
}
