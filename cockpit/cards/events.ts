// SPDX-License-Identifier: GPL-2.0-or-later
// The recent events, the newest first.

import { cluster } from "../data/cluster";
import { sentenceOf } from "../data/sentences";
import type { ClusterEvent } from "../data/types";
import { h, redraw } from "../ui/dom";
import { Filter } from "../ui/filter";
import { time } from "../ui/format";
import { badge, card, note, table } from "../ui/widgets";

const OUTAGE = /(down|loss|unavailable)$/;
const BAD_NEWS = /(failed|failover|lost|filling|warning|blocks|un(reachable|protected))$/;

const filter = new Filter("Filter events");
let showsOnlyProblems = false;

const toneOf = (event: string) =>
	OUTAGE.test(event) ? "danger" : BAD_NEWS.test(event) ? "warning" : "plain";

function userNames() {
	const names = new Map<number, string>();
	for (const { uid, owner } of cluster.jobs.value?.jobs ?? []) names.set(uid, owner);
	for (const { uid, user } of cluster.sample.value?.processes ?? []) names.set(uid, user);
	return names;
}

function eventsTable(all: ClusterEvent[]) {
	const users = userNames();
	const wanted = showsOnlyProblems ? all.filter(({ event }) => toneOf(event) !== "plain") : all;
	const found = filter.select(
		wanted,
		(e) => `${e.event} ${sentenceOf(e, users)} ${e.reason ?? ""}`,
	);
	const columns = {
		Time: (event: ClusterEvent) => time(event.time),
		"What happened": (event: ClusterEvent) => [
			sentenceOf(event, users),
			note(String(event.reason ?? "")),
		],
		Event: ({ event }: ClusterEvent) => badge(toneOf(event), event),
	};
	return table("events", found, (_, i) => i, columns, filter.excuse);
}

function onchange(event: Event) {
	showsOnlyProblems = (event.target as HTMLInputElement).checked;
	redraw();
}

export function eventsCard() {
	return card("Events", cluster.events, eventsTable, [
		h("label", { class: "checkbox" }, "Only problems", h("input", { type: "checkbox", onchange })),
		filter.view(),
	]);
}
