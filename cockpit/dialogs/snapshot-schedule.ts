// SPDX-License-Identifier: GPL-2.0-or-later
// Changes which snapshots a filesystem takes and keeps by itself.

import type { Snapshots } from "../data/types";
import type { Field, Form } from "../ui/form";
import { capitalized } from "../ui/format";
import { note, notice } from "../ui/widgets";
import { prepareOrder } from "./order";
import { listSnapshots } from "./snapshot-losses";

const PERIODS = ["minutely", "hourly", "daily", "weekly", "monthly"];

export function scheduleText({ schedule }: Snapshots) {
	const counts = PERIODS.filter((key) => schedule[key]).map((key) => `${schedule[key]} ${key}`);
	return counts.length ? `The schedule keeps ${counts.join(", ")}.` : "There is no schedule.";
}

const isKept = (form: Form) => (period: string) => !/^0*$/.test(form.get(period));

/** The command itself asks before a dropped period removes snapshots, but not for a lower count. */
function losses({ schedule, snapshots }: Snapshots, form: Form) {
	const lowered = PERIODS.filter(isKept(form)).filter(
		(key) => Number(form.get(key)) < (schedule[key] ?? 0),
	);
	const scheduled = snapshots.filter((s) => s.scheduled);
	// With so few snapshots, no count is exceeded.
	if (lowered.every((key) => scheduled.length <= Number(form.get(key)))) return null;
	const names = scheduled.filter((s) => !s.held).map(({ name }) => name);
	return notice(
		"warning",
		`A lower ${lowered.join(" and ")} count removes snapshots at once`,
		`It removes those of these that no count covers any more: ${names.join(", ")}.`,
		"To keep one, hold it first.",
	);
}

export function openSchedule(fs: string) {
	prepareOrder(`Snapshot schedule of ${fs}`, async (signal) => {
		const list = await listSnapshots(fs, signal);
		const field = (name: string): Field => ({
			name,
			label: capitalized(name),
			kind: "number",
			value: String(list.schedule[name] || ""),
			placeholder: "0",
		});
		return {
			verb: "Save",
			intro: () =>
				note(
					"Enter how many snapshots of each period to keep, up to 120 in all. With none, the schedule ends and its snapshots stay.",
				),
			fields: PERIODS.map(field),
			losses: (form) => losses(list, form),
			args(form) {
				if (!form.changed().length) return undefined;
				const counts = form.options(...PERIODS.filter(isKept(form)));
				return ["snapshot", "schedule", ...(counts.length ? counts : ["--off"]), "--", fs];
			},
			mayForce: true,
			done: () => "The schedule is saved",
		};
	});
}
