// SPDX-License-Identifier: GPL-2.0-or-later
// A box for each node, with its figures and the processes that run there.

import { cluster, type Moment } from "../data/cluster";
import { spaceOf } from "../data/space";
import type { Member, Process, Status } from "../data/types";
import { act } from "../dialogs/act";
import { openDrain } from "../dialogs/drain";
import { openJoin } from "../dialogs/join";
import { openMove } from "../dialogs/move";
import { h, type View } from "../ui/dom";
import { Filter } from "../ui/filter";
import { bytes, percent } from "../ui/format";
import { graph } from "../ui/graph";
import { badge, button, card, meter, note, shorten } from "../ui/widgets";

const NODES_SHOWN = 12;
const PROCESSES_SHOWN = 6;
const BUSY_PERCENT = 10;
/** The programs of CFS and of a Cockpit session, which nobody comes here to move. */
const INFRASTRUCTURE = /^(cfsd?|cfs-.*|mount\.fuse\.cfs|cockpit-.*|ssh-agent|dbus-daemon)$/;

const filter = new Filter("Filter by node, user, pid or command");

const matches = (text: string) => filter.matches(text);
const isBusy = (p: Process) => (p.cpu_percent ?? 0) >= BUSY_PERCENT;

/** Coarse, so that tiles seldom change places: busy ones, then users', then large ones. */
function rank(p: Process) {
	if (INFRASTRUCTURE.test(p.name) && !isBusy(p)) return 0;
	return (isBusy(p) ? 200 : 0) + (p.uid ? 100 : 0) + Math.round(Math.log2(p.memory_bytes + 1));
}

/** A script's name is the second word, after its interpreter. */
function argumentsOf({ name, command }: Process) {
	const [program, ...rest] = command.slice(0, 200).split(" ");
	const isScript = !program?.includes(name) && rest[0]?.includes(name);
	return rest.slice(isScript ? 1 : 0).join(" ");
}

function processTile(p: Process) {
	const title = `${p.pid} ${p.command}`;
	return h(
		"button",
		{
			key: p.pid,
			id: `process-${p.pid}`,
			class: isBusy(p) ? "process busy" : "process",
			title,
			onclick: () => openMove(p),
		},
		h("span", {}, p.name, h("small", {}, ` ${argumentsOf(p)}`)),
		h("small", {}, `${p.user} · ${percent(p.cpu_percent)} · ${bytes(p.memory_bytes)}`),
	);
}

function figuresOf(name: string, moment: Pick<Moment, "nodes"> | undefined = cluster.sample.value) {
	return moment?.nodes.find((node) => node.name === name);
}

function stateOf({ name, state }: Member) {
	return state === "UP" && figuresOf(name)?.state === "no-answer"
		? "no answer"
		: state.toLowerCase();
}

function figures(name: string, status: Status) {
	const now = figuresOf(name);
	const row = (label: string, value: View) => [h("dt", {}, label), h("dd", {}, value)];
	const cpu = graph("CPU", cluster.history, (moment) => figuresOf(name, moment)?.cpu_percent, 100);
	const load = typeof now?.load === "number" ? `, load ${now.load.toFixed(2)}` : "";
	const disks = status.disks.filter(({ node }) => node === name);
	const { used, size } = spaceOf(disks);
	const failed = disks
		.filter(({ error }) => error)
		.map(({ dir }) => badge("danger", `${dir} failed`));
	return h(
		"dl",
		{},
		row("CPU", h("div", { class: "meter" }, cpu, percent(now?.cpu_percent) + load)),
		row("Memory", meter("Memory", now?.memory_used_bytes, now?.memory_bytes)),
		row(disks.length > 1 ? "Disks" : "Disk", [meter("Disks", used, size), failed]),
	);
}

function drainButton({ name, use }: Member) {
	if (use !== "drained") return button("Drain", name, () => openDrain(name));
	return button("Undrain", name, () =>
		act(`undrain ${name}`, ["node", "drain", "--undo", "--no-wait", "--", name]),
	);
}

function nodeBox(node: Member, processes: Process[], status: Status) {
	const { name, use } = node;
	const state = stateOf(node);
	const tone = state === "up" ? "good" : state === "neverup" ? "plain" : "danger";
	processes.sort((a, b) => rank(b) - rank(a) || a.pid - b.pid);
	const [shown, more] = shorten(`processes on ${name}`, processes, PROCESSES_SHOWN);
	return h(
		"article",
		{ key: name, class: `node ${tone}`, "aria-label": name },
		h(
			"header",
			{},
			h("h3", {}, name),
			badge(tone, state),
			use !== "stores" && badge("plain", use),
			cluster.isAdmin && drainButton(node),
		),
		figures(name, status),
		h("div", { class: "processes" }, shown.map(processTile)),
		more,
	);
}

function nodeBoxes(status: Status) {
	const found = new Map(status.nodes.map(({ name }) => [name, [] as Process[]]));
	for (const p of cluster.sample.value?.processes ?? [])
		if (matches(`${p.pid} ${p.node} ${p.user} ${p.name} ${p.command}`)) found.get(p.node)?.push(p);
	const nodes = status.nodes.filter(({ name }) => matches(name) || found.get(name)?.length);
	if (!nodes.length) return note("No node or process matches the filter.");
	const isFine = (node: Member) => Number(node.state === "UP" || node.state === "NEVERUP");
	if (nodes.length > NODES_SHOWN) nodes.sort((a, b) => isFine(a) - isFine(b));
	const [shown, more] = shorten("nodes", nodes, NODES_SHOWN);
	const boxes = shown.map((node) => nodeBox(node, found.get(node.name) ?? [], status));
	return [h("div", { class: "nodes" }, boxes), more];
}

export function nodesCard() {
	const { status, sample } = cluster;
	return card(
		"Nodes and processes",
		{ value: status.value, error: sample.error || status.error },
		nodeBoxes,
		[
			note("Select a process to move it."),
			cluster.isAdmin && button("Add a node", "", openJoin),
			filter.view(),
		],
	);
}
