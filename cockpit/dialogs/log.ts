// SPDX-License-Identifier: GPL-2.0-or-later
// Follows the output of a declared job.

import { run } from "../data/command";
import { openDialog } from "../ui/dialog";
import { h, redraw } from "../ui/dom";

const CHARACTERS_KEPT = 100_000;
// biome-ignore lint/suspicious/noControlCharactersInRegex: these sequences begin with ESC
const TERMINAL_CODES = /\x1b\[[0-?]*[ -/]*[@-~]/g;

const plain = (log: string) => log.replace(TERMINAL_CODES, "").replace(/\r\n?/g, "\n");

export function openLog(job: string) {
	let log = "";
	const append = (text: string) => {
		log = (log + text).slice(-CHARACTERS_KEPT);
		redraw();
	};
	const command = run(["job", "logs", "--follow", "--lines=200", "--", job], append, {
		err: "out",
	});
	command.ended.then(({ message }) => append(message));
	openDialog({
		title: `Log of ${job}`,
		body: () => h("pre", { class: "log", tabindex: 0 }, plain(log) || "There is no output yet."),
		onClose: command.stop,
	});
}
