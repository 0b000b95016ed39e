// SPDX-License-Identifier: GPL-2.0-or-later
// Starts and stops a scrub, and sets how often one starts by itself.

import type { Integrity } from "../data/types";
import { choices, type Form } from "../ui/form";
import { bytes, exactTime, plural, time } from "../ui/format";
import { note } from "../ui/widgets";
import { openOrder } from "./order";

function lastScrub({ scrub }: Integrity) {
	if (!scrub?.last) return "No scrub has finished yet.";
	const { ended, complete, bytes: read, blocks_repaired } = scrub.last;
	const gap = complete ? "" : " It could not read every replica.";
	return `The last one ended at ${time(ended)}, read ${bytes(read)} and repaired ${plural(blocks_repaired, "block")}.${gap}`;
}

const DONE: Record<string, string> = {
	start: "The scrub has begun",
	stop: "The scrub is stopped",
	every: "The time between scrubs is set",
};

export function openScrub(fs: Integrity) {
	const interval = fs.scrub?.interval_seconds;
	const is = (what: string) => (form: Form) => form.get("what") === what;
	const actions = choices({
		...(fs.scrub?.running ? { stop: "Stop the running scrub" } : { start: "Scrub now" }),
		every: "Change the time between scrubs",
	});
	openOrder(`Scrub ${fs.name}`, {
		verb: "Apply",
		intro: () => note("A scrub checks all replicas, and repairs damage. ", lastScrub(fs)),
		fields: [
			{ name: "what", label: "Action", choices: actions },
			{ name: "rate", label: "Bytes a second", placeholder: "100M", isShown: is("start") },
			{
				name: "every",
				label: "Time between scrubs",
				value: interval ? exactTime(interval) : "never",
				hint: "Such as 30d, or never.",
				isRequired: true,
				isShown: is("every"),
			},
		],
		args: (form) => [
			"scrub",
			...(is("start")(form) ? ["--no-wait"] : is("stop")(form) ? ["--stop"] : []),
			...form.options("rate", "every"),
			...["--", fs.name],
		],
		done: (form) => DONE[form.get("what")] ?? "",
	});
}
