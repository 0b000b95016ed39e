// SPDX-License-Identifier: GPL-2.0-or-later
// Declares a job, edits its definition, and removes it.

import { cluster, mountPoint } from "../data/cluster";
import { need } from "../data/command";
import type { Job } from "../data/types";
import { splitWords } from "../data/words";
import { choices, type Field, type Form } from "../ui/form";
import { note, notice } from "../ui/widgets";
import { openOrder, prepareOrder } from "./order";

export const fullName = (job: Job) => `${job.owner}/${job.name}`;

const is =
	(...kinds: string[]) =>
	(form: Form) =>
		kinds.includes(form.get("kind"));
const runs = (when: string) => (form: Form) => form.get("when") === when;

function whatFields(): Field[] {
	const kinds = choices({ command: "A command", image: "A container", compose: "A Compose file" });
	const top = mountPoint();
	const noShell = "No shell runs it. For pipes or variables, write sh -c '…'.";
	const perLine = "One on each line.";
	return [
		{ name: "name", label: "Name", isRequired: true },
		{ name: "kind", label: "Kind", choices: kinds },
		{
			name: "command",
			label: "Command",
			hint: noShell,
			isRequired: true,
			isWide: true,
			isShown: is("command"),
		},
		{
			name: "dir",
			label: "Working directory",
			value: top,
			isRequired: true,
			isShown: is("command"),
		},
		{
			name: "image",
			label: "Image",
			hint: `A name in a registry, or an archive in ${top}.`,
			isRequired: true,
			isShown: is("image"),
		},
		{ name: "arguments", label: "Command", placeholder: "That of the image", isShown: is("image") },
		{
			name: "volume",
			label: "Volumes",
			kind: "lines",
			placeholder: `${top}/site:/data`,
			hint: perLine,
			isShown: is("image"),
		},
		{
			name: "publish",
			label: "Ports",
			kind: "lines",
			placeholder: "8080:80",
			hint: perLine,
			isShown: is("image"),
		},
		{
			name: "compose",
			label: "Compose file",
			placeholder: `${top}/app/compose.yml`,
			isRequired: true,
			isShown: is("compose"),
		},
		{ name: "user", label: "Run as", placeholder: "root", isShown: () => cluster.isAdmin },
		{
			name: "env",
			label: "Variables",
			kind: "lines",
			placeholder: "NAME=VALUE",
			hint: perLine,
			isWide: true,
		},
	];
}

function whenFields(): Field[] {
	const times = choices({
		always: "All the time",
		calendar: "At set times",
		every: "At an interval",
	});
	const restarts = choices({ "": "After a failure", always: "After any end", no: "Never" });
	return [
		{ heading: "When and where", name: "when", label: "It runs", choices: times },
		{ name: "restart", label: "It restarts", choices: restarts, isShown: runs("always") },
		{
			name: "calendar",
			label: "Times",
			hint: "Such as daily, Mon 03:00 or 30 3 * * 1-5.",
			isRequired: true,
			isShown: runs("calendar"),
		},
		{
			name: "every",
			label: "Interval",
			hint: "Such as 15min or 6h.",
			isRequired: true,
			isShown: runs("every"),
		},
		{ name: "count", label: "Copies", kind: "number", placeholder: "1" },
		{ name: "nodes", label: "Nodes", placeholder: "Any" },
		{
			name: "ip",
			label: "Own address",
			placeholder: "None",
			suggestions: ["auto"],
			hint: "It follows the job. auto takes a free one.",
		},
		{
			name: "check",
			label: "Health check",
			placeholder: "None",
			hint: "A shell command that succeeds while all is well.",
		},
	];
}

function addArgs(form: Form) {
	const name = form.get("name");
	// The name stands before "--", where a dash would make it an option.
	if (name.startsWith("-")) throw new Error("A job's name cannot begin with a dash.");
	const words = splitWords(form.get("command") || form.get("arguments"));
	return [
		...["job", "add", name],
		...form.options("image", "compose", "dir", "user", "restart", "calendar", "every"),
		...form.options("count", "nodes", "ip", "check"),
		...["volume", "publish", "env"].flatMap((key) =>
			form.lines(key).map((line) => `--${key}=${line}`),
		),
		...(words.length ? ["--", ...words] : []),
	];
}

export function openNewJob() {
	openOrder("New job", {
		verb: "Declare",
		fields: [...whatFields(), ...whenFields()],
		args: addArgs,
		done: (form) => `The job ${form.get("name")} is declared`,
	});
}

export function openDefinition(job: Job) {
	const name = fullName(job);
	prepareOrder(`Definition of ${name}`, async (signal) => {
		const { file } = await need<{ file: string | null }>(
			["job", "show", "--json", "--", name],
			signal,
		);
		if (file === null) throw new Error("This node cannot read the definition.");
		const hint = "man 5 cfs-job explains the keys. A new command or environment restarts the job.";
		return {
			verb: "Save",
			intro: () => job.description && note(job.description),
			fields: [
				{ name: "file", label: "Unit file", kind: "file", value: file, hint, isRequired: true },
			],
			args: (form) => (form.changed().length ? ["job", "set", name, "--file"] : undefined),
			input: (form) => `${form.get("file")}\n`,
			done: () => `The definition of ${name} is saved`,
		};
	});
}

export function openJobRemoval(job: Job) {
	const name = fullName(job);
	openOrder(`Remove the job ${name}`, {
		verb: "Remove",
		losses: () =>
			notice(
				"warning",
				"The job is stopped, and its definition is lost",
				"Its files and its log stay.",
			),
		args: () => ["job", "remove", "--", name],
		done: () => `The job ${name} is removed`,
	});
}
