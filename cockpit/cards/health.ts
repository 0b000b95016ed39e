// SPDX-License-Identifier: GPL-2.0-or-later
// The verdict, and each problem with its consequences and its remedy.

import { cluster } from "../data/cluster";
import { type Trouble, troublesOf } from "../data/problems";
import type { Status } from "../data/types";
import { prose } from "../ui/commands";
import { h } from "../ui/dom";
import { duration, time } from "../ui/format";
import { badge, note, notice, shorten } from "../ui/widgets";

const TONES = { healthy: "good", degraded: "warning", down: "danger" } as const;

function sinceWhen(since: number) {
	const ago = Date.now() / 1000 - since;
	return h("small", {}, ` since ${time(since)}`, ago >= 60 && ` (${duration(ago)})`);
}

function troubleView({ cause, consequences }: Trouble) {
	const isDown = [cause, ...consequences].some(({ severity }) => severity === "down");
	const [shown, more] = shorten(`consequences of ${cause.id}`, consequences, 8);
	const items = shown.map(({ text }) => h("li", {}, prose(text)));
	return h(
		"div",
		{ class: `notice ${isDown ? "danger" : "warning"}`, role: isDown ? "alert" : "status" },
		h("strong", {}, prose(cause.text)),
		!!cause.since && sinceWhen(cause.since),
		items.length > 0 && h("ul", { "aria-label": "Consequences" }, items),
		more,
		cause.remedy && h("p", {}, prose(cause.remedy)),
	);
}

function troubles(status: Status) {
	const { value, error } = cluster.jobs;
	const all = troublesOf(status, value?.quorum && !error ? value.jobs : []);
	const [shown, more] = shorten("problems", all, 4);
	return [shown.map(troubleView), more];
}

function verdict(status: Status) {
	const up = status.nodes.filter(({ state }) => state === "UP").length;
	const leader = status.leader ? `led by ${status.leader}` : "no leader";
	return [
		badge(TONES[status.health], status.health),
		note(`${up} of ${status.nodes.length} nodes up, ${leader}`),
	];
}

/** Cockpit owns the address's fragment, so these are no links. */
function shortcuts() {
	const targets = {
		Disks: "Disks",
		Quotas: "Quotas",
		Nodes: "Nodes and processes",
		Jobs: "Jobs",
		Events: "Events",
	};
	const shortcut = ([text, title]: [string, string]) => {
		const onclick = () => {
			const card = document.querySelector<HTMLElement>(`section[aria-label="${title}"]`);
			card?.focus({ preventScroll: true });
			card?.scrollIntoView();
		};
		return h(
			"button",
			{ type: "button", class: "more", "aria-label": `Go to ${text}`, onclick },
			text,
		);
	};
	return h(
		"nav",
		{ class: "tools", "aria-label": "Parts of the page" },
		Object.entries(targets).map(shortcut),
	);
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
		h(
			"header",
			{},
			h("h1", {}, `Cluster ${value?.cluster ?? ""}`),
			status && verdict(status),
			value && shortcuts(),
		),
		status &&
			!cluster.isAdmin &&
			note("Changes to storage and nodes, and other users' jobs, need administrative access."),
		error && notice("danger", "The cluster does not answer", error, remedy),
		status && troubles(status),
	);
}
