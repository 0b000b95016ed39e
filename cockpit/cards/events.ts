// SPDX-License-Identifier: GPL-2.0-or-later
// The recent events, the newest first.

import { cluster } from "../data/cluster";
import type { ClusterEvent } from "../data/types";
import { time } from "../ui/format";
import { badge, card, note, table } from "../ui/widgets";

const OUTAGE = /(down|loss|unavailable)$/;
const BAD_NEWS = /(failed|failover|lost|filling|warning|un(reachable|protected))$/;
const NO_DETAIL = new Set(["time", "event", "job", "node_id", "reason"]);

const toneOf = (event: string) =>
	OUTAGE.test(event) ? "danger" : BAD_NEWS.test(event) ? "warning" : "plain";

function details(event: ClusterEvent) {
	const fields = Object.entries(event).filter(([name]) => !NO_DETAIL.has(name));
	return [
		fields.map(([name, value]) => `${name}=${value}`).join(" "),
		note(String(event.reason ?? "")),
	];
}

export function eventsCard() {
	return card("Events", cluster.events, (events) =>
		table("events", events, (_, i) => i, {
			Time: (event) => time(event.time),
			Event: ({ event }) => badge(toneOf(event), event),
			Details: details,
		}),
	);
}
