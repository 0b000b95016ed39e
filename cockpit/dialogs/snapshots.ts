// SPDX-License-Identifier: GPL-2.0-or-later
// Lists the snapshots of a filesystem with their actions, and takes one.

import { refresh } from "../data/cluster";
import { ask, run } from "../data/command";
import type { Filesystem, Snapshot, Snapshots } from "../data/types";
import { type Dialog, openDialog, reportIfClosed } from "../ui/dialog";
import { h, redraw, type View } from "../ui/dom";
import { bytes, time } from "../ui/format";
import { badge, button, buttons, note, notice, table } from "../ui/widgets";
import { openOrder } from "./order";
import { openRemoval, openRollback } from "./snapshot-losses";
import { openSchedule, scheduleText } from "./snapshot-schedule";

class SnapshotsDialog implements Dialog {
	readonly title: string;
	private name = "";
	private isBusy = false;
	private report: View;
	private list?: Snapshots;
	private error = "";
	private loading = new AbortController();

	constructor(private readonly fs: Filesystem) {
		this.title = `Snapshots of ${fs.name}`;
		this.load();
	}

	body() {
		const { fs, list } = this;
		const oninput = (event: Event) => {
			this.name = (event.target as HTMLInputElement).value.trim();
		};
		const input = h("input", { placeholder: "The date and time", oninput });
		return [
			h("label", {}, "Name of the new snapshot", input),
			this.report,
			this.error && notice("danger", "Cannot list the snapshots", this.error),
			!list && !this.error && note("Loading…"),
			list && [
				h(
					"header",
					{},
					note(scheduleText(list)),
					button("Schedule", `snapshots of ${fs.name}`, () => openSchedule(fs.name)),
				),
				list.mode !== "writable" &&
					notice("warning", `${fs.name} is read-only after a receive or an unfinished rollback`),
				this.table(list),
			],
		];
	}

	action() {
		const take = () => this.change("create", this.name, "take a snapshot of");
		return { label: "Take snapshot", run: this.isBusy ? undefined : take };
	}

	onOutcome(view: View) {
		this.report = view;
		this.load();
	}

	onClose() {
		this.loading.abort();
	}

	private table({ snapshots }: Snapshots) {
		return table("snapshots", [...snapshots].reverse(), (s) => s.name, {
			Name: (s) => [
				`${s.name} `,
				s.held && badge("plain", "held"),
				s.in_doubt && badge("warning", "in doubt"),
			],
			Taken: (s) => time(s.created),
			Frees: (s) => bytes(s.frees_bytes),
			"": (s) => this.buttons(s),
		});
	}

	private buttons({ name, held }: Snapshot) {
		const verb = held ? "release" : "hold";
		return buttons(
			button(held ? "Release" : "Hold", name, () => this.change(verb, name, `${verb} ${name} of`)),
			button("Roll back", `to ${name}`, () => openRollback(this.fs, name)),
			!held && button("Remove", name, () => openRemoval(this.fs, name)),
		);
	}

	/** The sizes can take long, so the list first comes without them. */
	private async load() {
		this.loading.abort();
		this.loading = new AbortController();
		const { signal } = this.loading;
		for (const options of [["--no-space"], []]) {
			const args = ["snapshot", "list", ...options, "--json", "--", this.fs.name];
			const { value, message } = await ask<{ filesystems: Snapshots[] }>(args, signal);
			if (signal.aborted) return;
			this.list = value?.filesystems[0] ?? this.list;
			this.error = value ? "" : message;
			redraw();
		}
	}

	private async change(verb: string, snapshot: string, what: string) {
		if (this.isBusy) return;
		const args = ["--", this.fs.name, snapshot].filter(Boolean);
		let output = "";
		this.isBusy = true;
		this.report = note("Working…");
		redraw();
		const { ok, message } = await run(["snapshot", verb, ...args], (text) => {
			output += text;
		}).ended;
		const force = () =>
			openOrder(`Snapshots of ${this.fs.name}: ${verb} anyway`, {
				verb: "Accept the loss",
				losses: () => notice("warning", "Scheduled snapshots will be removed", message),
				args: () => ["snapshot", verb, "--force", ...args],
				done: () => "Done",
			});
		this.isBusy = false;
		this.report = ok
			? notice("good", output.trim(), message)
			: notice(
					"danger",
					`Cannot ${what} ${this.fs.name}`,
					message,
					message.includes("give --force") && button("Do it anyway", "", force),
				);
		reportIfClosed(this, this.report);
		refresh();
		this.load();
	}
}

export const openSnapshots = (fs: Filesystem) => openDialog(new SnapshotsDialog(fs));
