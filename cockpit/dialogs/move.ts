// SPDX-License-Identifier: GPL-2.0-or-later
// Moves a process: a dry run for the chosen node, then the move with its progress.

import { cluster } from "../data/cluster";
import { ask, follow, run } from "../data/command";
import { inTurn } from "../data/turns";
import type { MoveCheck, MoveProgress, Process } from "../data/types";
import { type Dialog, openDialog, reportIfClosed } from "../ui/dialog";
import { h, redraw, type View } from "../ui/dom";
import { bytes } from "../ui/format";
import { button, note, notice } from "../ui/widgets";

const REASONS_SHOWN = 3;
const PHASES: Record<string, string> = {
	start: "Starting",
	check: "Checking both nodes",
	precopy: "Copying memory while it runs",
	copy: "Copying memory while it is paused",
	restore: "Restoring",
	commit: "Resuming",
	abort: "Undoing",
};

/** The least loaded come first, and drained ones last. */
function targetsFor(process: Process) {
	const others = (cluster.sample.value?.nodes ?? []).filter(({ name }) => name !== process.node);
	others.sort((a, b) => (a.load ?? 0) - (b.load ?? 0));
	return ["up", "drained"].flatMap((state) => others.filter((node) => node.state === state));
}

/** One line for each node and kind. */
function dependencies({ depends }: MoveCheck) {
	const lines = new Map<string, string>();
	for (const { node, kind, detail } of depends ?? []) {
		const start = `It will depend on ${node}: ${kind}`;
		lines.set(start, lines.has(start) ? `${lines.get(start)}, ${detail}` : `${start} ${detail}`);
	}
	return lines.values();
}

function refusal({ reasons }: MoveCheck, target: string) {
	const rest = reasons.slice(REASONS_SHOWN).map((reason) => h("p", {}, reason));
	return [
		notice("danger", `It cannot move to ${target}`, ...reasons.slice(0, REASONS_SHOWN)),
		rest.length > 0 && h("details", {}, h("summary", {}, `${rest.length} more`), rest),
	];
}

function checkView(check: MoveCheck, target: string) {
	if (!check.can_move) return refusal(check, target);
	return notice(
		check.warning ? "warning" : "good",
		`It can move to ${target}`,
		check.warning && `But ${check.warning}`,
		...dependencies(check),
	);
}

function progressView({ phase, sent = 0, left = 0 }: MoveProgress) {
	return [
		h("progress", { "aria-label": "Progress", value: sent > 0 && sent / (sent + left) }),
		note(PHASES[phase] ?? phase, sent > 0 && `: ${bytes(sent)} of ${bytes(sent + left)}`),
	];
}

class MoveDialog implements Dialog {
	readonly title: string;
	private readonly pid: string;
	private readonly targets;
	private target = "";
	private step: "choosing" | "ready" | "moving" | "moved" = "choosing";
	private report: View = notice("danger", "No other node is up");
	private cancelError = "";

	constructor(private readonly process: Process) {
		this.title = `Move ${process.name}`;
		this.pid = String(process.pid);
		this.targets = targetsFor(process);
		if (this.targets[0]) this.check(this.targets[0].name);
	}

	body() {
		const { user, node, command, memory_bytes } = this.process;
		const onchange = (event: Event) => this.check((event.target as HTMLSelectElement).value);
		const disabled = this.step === "moving" || this.step === "moved";
		const options = this.targets.map(({ name, state }) =>
			h("option", { value: name }, name, state === "drained" && " (drained)"),
		);
		return [
			note(`Process ${this.pid} of ${user}, ${bytes(memory_bytes)}. Its children move with it.`),
			h("pre", {}, command),
			h(
				"label",
				{},
				`From ${node} to`,
				h("select", { onchange, disabled, autofocus: true }, options),
			),
			this.report,
			this.step === "moving" &&
				note(
					button("Cancel", "the move", () => this.cancel()),
					` ${this.cancelError}`,
				),
		];
	}

	action() {
		return { label: "Move", run: this.step === "ready" ? () => this.move() : undefined };
	}

	private show(step: MoveDialog["step"], report: View) {
		this.step = step;
		this.report = report;
		redraw();
	}

	private check(target: string) {
		const args = ["migrate", "--dry-run", "--json", "--", this.pid, target];
		const waiting = note("Checking…");
		const isSuperseded = () => this.report !== waiting;
		this.target = target;
		this.show("choosing", waiting);
		inTurn(this.pid, async () => {
			if (isSuperseded()) return;
			const { value, message } = await ask<MoveCheck[]>(args);
			if (isSuperseded()) return;
			const check = value?.[0];
			this.show(check?.can_move ? "ready" : "choosing", [
				check && checkView(check, target),
				message && notice("danger", message),
			]);
		});
	}

	private async move() {
		const onProgress = (progress: MoveProgress) => this.show("moving", progressView(progress));
		this.cancelError = "";
		onProgress({ phase: "start" });
		const args = ["migrate", "--json", "--", this.pid, this.target];
		const { ok, message } = await follow(args, onProgress).ended;
		const { name } = this.process;
		if (ok) this.show("moved", notice("good", `${name} now runs on ${this.target}`, message));
		else this.show("ready", notice("danger", `The move of ${name} has failed`, message));
		reportIfClosed(this, this.report);
	}

	private async cancel() {
		this.cancelError = (await run(["migrate", "--cancel", this.pid]).ended).message;
		redraw();
	}
}

export const openMove = (process: Process) => openDialog(new MoveDialog(process));
