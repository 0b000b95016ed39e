// SPDX-License-Identifier: GPL-2.0-or-later
// Makes a join token, and shows the command that a new machine runs with it.

import type { Token } from "../data/types";
import { command } from "../ui/commands";
import { choices } from "../ui/form";
import { plural, time } from "../ui/format";
import { note } from "../ui/widgets";
import { openOrder } from "./order";

function invitation(output: string) {
	const { token, uses, expires }: Token = JSON.parse(output);
	return [
		command(`cfs up ${token}`, "block"),
		note(
			`It admits ${plural(uses, "machine")} until ${time(expires)}. `,
			"Keep it as secret as a root password.",
		),
	];
}

export function openJoin() {
	const times = choices({ "1h": "An hour", "1d": "A day", "7d": "A week" });
	openOrder("Add a node", {
		verb: "Get the command",
		intro: () => note("Install CFS on the new machine. It then joins with one command."),
		fields: [
			{ name: "uses", label: "Number of machines", kind: "number", value: "1", isRequired: true },
			{ name: "ttl", label: "The command is valid for", choices: times },
		],
		args: (form) => ["token", "create", "--json", ...form.options("uses", "ttl")],
		done: () => "Run this as root on the new machine",
		result: invitation,
	});
}
