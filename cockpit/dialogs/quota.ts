// SPDX-License-Identifier: GPL-2.0-or-later
// Sets, changes and removes quotas.

import { cluster, mountPoint } from "../data/cluster";
import type { Quota } from "../data/types";
import { choices, type Field, type Form } from "../ui/form";
import { exactBytes } from "../ui/format";
import { note } from "../ui/widgets";
import { openOrder } from "./order";

/** No filesystem can have this name. */
const ALL = "*";
const SUBJECTS = choices({
	user: "A user",
	group: "A group",
	tree: "A directory and all below it",
	"default-user": "Each user without own limits",
	"default-group": "Each group without own limits",
});

function limitFields(quota?: Quota): Field[] {
	const field = (name: string, label: string, hint: string, value?: string): Field => ({
		name,
		label,
		hint,
		value,
		placeholder: "none",
	});
	const size = (n?: number | null) => (n ? exactBytes(n) : "");
	const soft = "It may be exceeded for the grace period.";
	return [
		{
			...field("hard", "Hard limit on space", "Such as 500M or 10G.", size(quota?.bytes.hard)),
			heading: "Limits",
		},
		field("soft", "Soft limit on space", soft, size(quota?.bytes.soft)),
		field("files", "Hard limit on files", "Such as 100k.", quota?.files.hard?.toString()),
		field("soft-files", "Soft limit on files", soft, quota?.files.soft?.toString()),
	];
}

/** Only the limits that the user has changed, since the others may be defaults. */
function setArgs(subject: string[], form: Form) {
	const has = (name: string) => form.changed().includes(name);
	const limit = (name: string) => form.get(name) || "none";
	const limits = [
		...["soft", "files", "soft-files"].filter(has).map((name) => `--${name}=${limit(name)}`),
		...(has("hard") ? ["--", limit("hard")] : []),
	];
	return limits.length ? ["quota", "set", ...subject, ...limits] : undefined;
}

function subjectArgs(type: string, who: string, fs: string) {
	if (type === "tree") return [`--tree=${who}`];
	return [who ? `--${type}=${who}` : `--${type}`, fs === ALL ? "--cluster" : `--fs=${fs}`];
}

export function openNewQuota() {
	const own = cluster.filesystems.value?.filter(({ type }) => type === "cfs") ?? [];
	const places = own.map(({ name }): [string, string] => [name, name]);
	const is =
		(...types: string[]) =>
		(form: Form) =>
			types.includes(form.get("type"));
	openOrder("New quota", {
		verb: "Set",
		fields: [
			{ name: "type", label: "For", choices: SUBJECTS, isWide: true },
			{ name: "who", label: "Name or number", isRequired: true, isShown: is("user", "group") },
			{
				name: "tree",
				label: "Directory",
				placeholder: `${mountPoint()}/projects`,
				isRequired: true,
				isWide: true,
				isShown: is("tree"),
			},
			{
				name: "fs",
				label: "Filesystem",
				choices: [...places, [ALL, "All together"]],
				isShown: (form) => !is("tree")(form),
			},
			...limitFields(),
		],
		args: (form) =>
			setArgs(
				subjectArgs(form.get("type"), form.get("who") || form.get("tree"), form.get("fs")),
				form,
			),
		done: () => "The quota is set",
	});
}

export function subjectOf({ type, id, name }: Quota) {
	if (id === "-") return "a removed directory";
	if (id === "default") return `each ${type} without own limits`;
	return type === "tree" ? id : `${type} ${name ?? id}`;
}

export function openQuota(quota: Quota) {
	const { type, id, filesystem } = quota;
	const isDefault = id === "default";
	const subject = subjectArgs(
		isDefault ? `default-${type}` : type,
		isDefault ? "" : id,
		filesystem ?? ALL,
	);
	openOrder(`Quota of ${subjectOf(quota)} in ${filesystem ?? "all filesystems"}`, {
		verb: "Save",
		intro: () =>
			note(
				"Empty a field to remove that limit. A default then applies, unless you enter unlimited.",
			),
		fields: limitFields(quota),
		args: (form) => setArgs(subject, form),
		done: () => "The quota is changed",
	});
}
