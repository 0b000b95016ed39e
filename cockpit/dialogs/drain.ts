// SPDX-License-Identifier: GPL-2.0-or-later
// Drains a node after a dry run. The command's own report has every effect and remedy, so the
// dialog shows that.

import { refresh } from "../data/cluster";
import { run } from "../data/command";
import { inTurn } from "../data/turns";
import { type Dialog, openDialog, reportIfClosed } from "../ui/dialog";
import { h, redraw, type View } from "../ui/dom";
import { note, notice } from "../ui/widgets";

const SCOPES = [
	["--processes", "Replicas and all jobs"],
	["--detached", "The same, and what runs under nohup, tmux or screen"],
	["", "Only replicas and declared jobs"],
];

interface Attempt {
	isDry: boolean;
	output: string;
	/** What a dry run has written to standard error. */
	objections?: string;
	/** Unknown while the command runs. */
	ok?: boolean;
}

class DrainDialog implements Dialog {
	readonly title: string;
	private scope = "--processes";
	private attempt: Attempt = { isDry: true, output: "" };

	constructor(private readonly node: string) {
		this.title = `Drain ${node}`;
		this.drain(true);
	}

	body() {
		const { isDry, output } = this.attempt;
		const options = SCOPES.map(([value, text]) => h("option", { value }, text));
		const onchange = (event: Event) => {
			this.scope = (event.target as HTMLSelectElement).value;
			this.drain(true);
		};
		return [
			note("Filesystems stay in use. The node keeps its vote and its mounts."),
			h("label", {}, "Move away", h("select", { onchange, disabled: !isDry }, options)),
			output && h("pre", { class: !isDry && "log", tabindex: 0 }, output),
			this.verdict(),
		];
	}

	action() {
		const { isDry, ok } = this.attempt;
		const isRisky = isDry && ok === false;
		return {
			isRisky,
			label: isRisky ? "Drain anyway" : "Drain",
			run: isDry && ok !== undefined ? () => this.drain(false) : undefined,
		};
	}

	private verdict(): View {
		const { isDry, ok } = this.attempt;
		if (ok === undefined && isDry) return note("Checking…");
		if (ok === undefined) return notice("plain", "Draining…", "Stay logged in until it ends.");
		if (isDry)
			return notice(
				ok ? "plain" : "warning",
				ok ? "A drain would meet no obstacle" : "A drain would meet obstacles",
				this.attempt.objections,
				"Nothing has changed yet.",
			);
		if (ok) return notice("good", `${this.node} is drained`);
		return notice("danger", `The drain is incomplete: do not reboot ${this.node} yet`);
	}

	private drain(isDry: boolean) {
		const attempt: Attempt = { isDry, output: "" };
		this.attempt = attempt;
		redraw();
		inTurn(this.node, () => this.execute(attempt));
	}

	private async execute(attempt: Attempt) {
		if (attempt !== this.attempt) return;
		const { isDry } = attempt;
		const options = [this.scope, isDry ? "--dry-run" : ""].filter(Boolean);
		const append = (text: string) => {
			attempt.output += text;
			redraw();
		};
		const args = ["drain", ...options, "--", this.node];
		const { ok, message } = await run(args, append, isDry ? "message" : "out").ended;
		attempt.ok = ok;
		if (isDry) {
			attempt.objections = message;
			return redraw();
		}
		append(attempt.output ? "" : message);
		reportIfClosed(this, [this.verdict(), h("pre", { tabindex: 0 }, attempt.output)]);
		refresh();
	}
}

export const openDrain = (node: string) => openDialog(new DrainDialog(node));
