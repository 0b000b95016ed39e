// SPDX-License-Identifier: GPL-2.0-or-later
// An action that needs no dialog. The cards show its effect.

import { refreshAll } from "../data/cluster";
import { run } from "../data/command";
import { reportIfClosed } from "../ui/dialog";
import { notice } from "../ui/widgets";

/** `done` confirms an action whose effect the cards may not show. */
export async function act(what: string, args: string[], done?: string) {
	const { ok, message } = await run(args).ended;
	if (!ok) reportIfClosed(null, notice("danger", `Cannot ${what}`, message));
	else if (message)
		reportIfClosed(null, notice("warning", done ?? "Done, with a warning", message));
	else if (done) reportIfClosed(null, notice("good", done));
	refreshAll();
}
