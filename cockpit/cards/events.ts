// SPDX-License-Identifier: GPL-2.0-or-later
// The recent events, the newest first.

import { cluster } from "../data/cluster";
import type { ClusterEvent } from "../data/types";
import { time } from "../ui/format";
import { badge, card, table } from "../ui/widgets";

const BAD_NEWS =
	/(down|failed|failover|lost|loss|filling|warning|un(available|reachable|protected))$/;
const NO_DETAIL = new Set(["time", "event", "job", "node_id"]);

function details(event: ClusterEvent) {
	const fields = Object.entries(event).filter(([name]) => !NO_DETAIL.has(name));
	return fields.map(([name, value]) => `${name}=${value}`).join(" ");
}

export function eventsCard() {
	return card("Events", cluster.events, (events) =>
		table("events", events, (_, i) => i, {
			Time: (event) => time(event.time),
			Event: ({ event }) => badge(BAD_NEWS.test(event) ? "warning" : "plain", event),
			Details: details,
		}),
	);
}
