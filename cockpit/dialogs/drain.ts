// SPDX-License-Identifier: GPL-2.0-or-later
// Drains a node after a dry run. The dialog shows the command's verdict, and its report, which has
// every effect and remedy.

import { refresh } from "../data/cluster";
import { ask, run } from "../data/command";
import { inTurn } from "../data/turns";
import type { DrainCheck } from "../data/types";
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
	verdict?: string;
	/** Unknown while the command runs. */
	ok?: boolean;
}

/** With --json, the report is on standard error. The dialog shows its verdict apart. */
const withoutVerdict = (report: string, verdict = "") => report.replace(verdict, "").trim();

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
			this.verdict(),
			output && h("pre", { class: !isDry && "log", tabindex: 0 }, output),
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
		const { isDry, ok, verdict } = this.attempt;
		if (ok === undefined && isDry) return note("Checking…");
		if (ok === undefined) return notice("plain", "Draining…", "Stay logged in until it ends.");
		if (isDry)
			return notice(
				ok ? "plain" : "warning",
				verdict ?? (ok ? `${this.node} can be drained` : "A drain would meet obstacles"),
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
		const args = [this.scope, "--", this.node].filter(Boolean);
		if (attempt.isDry) {
			const { ok, value, message } = await ask<DrainCheck>([
				"node",
				"drain",
				"--dry-run",
				"--json",
				...args,
			]);
			Object.assign(attempt, {
				ok,
				verdict: value?.verdict,
				output: withoutVerdict(message, value?.verdict),
			});
			return redraw();
		}
		const append = (text: string) => {
			attempt.output += text;
			redraw();
		};
		const { ok, message } = await run(["node", "drain", ...args], append, { err: "out" }).ended;
		attempt.ok = ok;
		append(attempt.output ? "" : message);
		reportIfClosed(this, [this.verdict(), h("pre", { tabindex: 0 }, attempt.output)]);
		refresh();
	}
}

export const openDrain = (node: string) => openDialog(new DrainDialog(node));
