// SPDX-License-Identifier: GPL-2.0-or-later
// Takes a snapshot of a filesystem, and lists those that it has.

import { refresh } from "../data/cluster";
import { ask, run } from "../data/command";
import type { SnapshotList } from "../data/types";
import { type Dialog, openDialog, reportIfClosed } from "../ui/dialog";
import { h, redraw, type View } from "../ui/dom";
import { time } from "../ui/format";
import { note, notice, table } from "../ui/widgets";

class SnapshotsDialog implements Dialog {
	readonly title: string;
	private name = "";
	private isBusy = false;
	private report: View;
	private list: () => View = () => note("Loading…");

	constructor(private readonly fs: string) {
		this.title = `Snapshots of ${fs}`;
		this.load();
	}

	body() {
		const oninput = (event: Event) => {
			this.name = (event.target as HTMLInputElement).value.trim();
		};
		const input = h("input", { placeholder: "The date and time", oninput });
		return [h("label", {}, "Name of the new snapshot", input), this.report, this.list()];
	}

	action() {
		return { label: "Take snapshot", run: this.isBusy ? undefined : () => this.take() };
	}

	private async load() {
		const args = ["snapshot", "list", "--no-space", "--json", "--", this.fs];
		const { value, message } = await ask<SnapshotList>(args);
		const all = value?.filesystems[0]?.snapshots.reverse();
		this.list = () =>
			all
				? table("snapshots", all, (s) => s.name, {
						Name: (s) => s.name,
						Taken: (s) => time(s.created),
					})
				: note(message);
		redraw();
	}

	private async take() {
		this.isBusy = true;
		this.report = note("Taking the snapshot…");
		const { ok, message } = await run(
			["snapshot", "create", "--", this.fs, this.name].filter(Boolean),
		).ended;
		this.isBusy = false;
		this.report = ok
			? notice("good", `The snapshot of ${this.fs} is taken`, message)
			: notice("danger", `Cannot take a snapshot of ${this.fs}`, message);
		reportIfClosed(this, this.report);
		refresh();
		this.load();
	}
}

export const openSnapshots = (fs: string) => openDialog(new SnapshotsDialog(fs));
