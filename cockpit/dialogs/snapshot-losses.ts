// SPDX-License-Identifier: GPL-2.0-or-later
// Removes a snapshot or rolls back to one, after showing which files that affects.

import { ask, need } from "../data/command";
import type { Change, Filesystem, Snapshots } from "../data/types";
import { h, type View } from "../ui/dom";
import { bytes, count, time } from "../ui/format";
import { note, notice, shorten } from "../ui/widgets";
import { prepareOrder } from "./order";

const PATHS_SHOWN = 6;
const COMPARING = "Comparing the files…";

export async function listSnapshots(fs: string, signal?: AbortSignal) {
	const args = ["snapshot", "list", "--no-space", "--json", "--", fs];
	const [list] = (await need<{ filesystems: Snapshots[] }>(args, signal)).filesystems;
	if (!list) throw new Error(`There is no filesystem ${fs}.`);
	return list;
}

async function find(fs: string, name: string) {
	const { snapshots, mode } = await listSnapshots(fs);
	const index = snapshots.findIndex((snapshot) => snapshot.name === name);
	const snapshot = snapshots[index];
	if (!snapshot) throw new Error(`The snapshot ${name} no longer exists.`);
	return { snapshot, mode, next: snapshots[index + 1], isOldest: index === 0 };
}

/** Shows the paths under the heading of their kind of change, and leaves other kinds out. */
type Differences = (headings: Partial<Record<Change["change"], string>>, ifNone: string) => View;

/** A full disk can refuse the comparison, and must not keep a snapshot from being removed. */
async function compare(fs: Filesystem, names: string[], signal: AbortSignal): Promise<Differences> {
	const args = ["snapshot", "diff", "--json", "--", fs.name, ...names];
	const { value, message } = await ask<{ changes: Change[] }>(args, signal);
	if (!value) {
		const why = signal.aborted ? "You have skipped the comparison." : message;
		return () => notice("danger", "It is not known which files this affects", why);
	}
	// A directory counts as modified when its entries are, and those are listed themselves.
	const paths = value.changes.flatMap(({ path, from }) => (from ? [path, from] : [path]));
	const parents = new Set(
		paths.map((path) => path.slice(0, Math.max(0, path.lastIndexOf("/"))) || "."),
	);
	const changes = value.changes.filter((c) => c.change !== "modified" || !parents.has(c.path));
	const top = fs.directory ?? `${fs.name}:`;
	const whole = (path: string) => (path === "." ? top : `${top}/${path}`);
	const item = ({ path, from }: Change) =>
		h("li", {}, from ? `${whole(path)} → ${whole(from)}` : whole(path));
	return (headings, ifNone) => {
		const lists = Object.entries(headings).flatMap(([kind, heading]) => {
			const all = changes.filter(({ change }) => change === kind);
			const [shown, more] = shorten(`${kind} paths`, all, PATHS_SHOWN);
			const title = h("h3", {}, `${heading} (${count(all.length)})`);
			return all.length
				? h("div", { class: `paths ${kind}` }, title, h("ul", {}, shown.map(item)), more)
				: [];
		});
		return lists.length ? lists : note(ifNone);
	};
}

export function openRemoval(fs: Filesystem, name: string) {
	const prepare = async (signal: AbortSignal) => {
		const { snapshot, next, isOldest } = await find(fs.name, name);
		const [sizes, differences] = await Promise.all([
			ask<{ filesystems: Snapshots[] }>(["snapshot", "list", "--json", "--", fs.name], signal),
			compare(fs, next ? [name, next.name] : [name], signal),
		]);
		const frees = sizes.value?.filesystems[0]?.snapshots.find((s) => s.name === name)?.frees_bytes;
		const later = next ? `the next snapshot, ${next.name}` : "the present files";
		const headings = {
			removed: "Files that are lost",
			modified: "Files whose old version is lost",
		};
		return {
			verb: "Remove",
			losses: () => [
				notice(
					"warning",
					`The state of the filesystem ${fs.name} at ${time(snapshot.created)} is lost for good`,
					typeof frees === "number" && `This frees ${bytes(frees)}.`,
					`The lists compare it with ${later}.${isOldest ? "" : " An older snapshot may have some of that too."}`,
				),
				differences(headings, "No file was changed or removed in between."),
			],
			args: () => ["snapshot", "remove", "--", fs.name, name],
			done: () => `The snapshot ${name} is removed`,
		};
	};
	prepareOrder(`Remove the snapshot ${name}`, prepare, COMPARING);
}

export function openRollback(fs: Filesystem, name: string) {
	const prepare = async (signal: AbortSignal) => {
		const { snapshot, mode } = await find(fs.name, name);
		const differences = await compare(fs, [name], signal);
		const headings = {
			added: "Files that are removed",
			modified: "Files that lose their changes",
			renamed: "Files that get their old names",
			removed: "Files that come back",
		};
		return {
			verb: "Roll back",
			losses: () => [
				notice(
					"warning",
					`All files of ${fs.name} return to their state at ${time(snapshot.created)}`,
					"Programs cannot change files meanwhile.",
					mode === "writable" && "A new snapshot, before-rollback-TIME, keeps the present files.",
				),
				differences(headings, "No file has changed since then."),
			],
			args: () => ["snapshot", "rollback", "--", fs.name, name],
			done: () => `${fs.name} is rolled back to ${name}`,
		};
	};
	prepareOrder(`Roll ${fs.name} back to ${name}`, prepare, COMPARING);
}
