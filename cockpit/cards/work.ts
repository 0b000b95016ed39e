// SPDX-License-Identifier: GPL-2.0-or-later
// What the cluster does in the background: rebuilds, moves of data, and scrubs.

import { cluster } from "../data/cluster";
import type { Disk, Filesystem, Integrity, Status } from "../data/types";
import { diskName, replicaNames } from "../dialogs/disk";
import { prose } from "../ui/commands";
import type { View } from "../ui/dom";
import { bytes, plural } from "../ui/format";
import { card, note, progress, table } from "../ui/widgets";

interface Work {
	what: string;
	state: View;
}

const sum = <T>(all: T[], figure: (one: T) => number | null | undefined) =>
	all.reduce((total, one) => total + (figure(one) ?? 0), 0);

const copying = (all: Filesystem[]) =>
	all.flatMap((fs) =>
		fs.members.filter(({ state }) => state === "copying").map((member) => ({ fs, ...member })),
	);

function rebuild(what: string, replicas: ReturnType<typeof copying>): Work[] {
	if (!replicas.length) return [];
	const total = sum(replicas, ({ fs }) => fs.bytes);
	const hasBegun = total > 0 && replicas.some(({ copied }) => typeof copied === "number");
	const waiting = note(prose(replicas[0]?.fs.pending ?? "It is about to begin."));
	return [
		{
			what,
			state: hasBegun
				? progress(
						what,
						sum(replicas, ({ copied }) => copied),
						total,
					)
				: waiting,
		},
	];
}

function volumeRebuilds(volumes: Filesystem[]): Work[] {
	const replicas = copying(volumes);
	return rebuild(`Rebuilding ${plural(replicas.length, "replica")} of spread data`, replicas);
}

function filesystemWork(fs: Filesystem): Work[] {
	const left = (what: string, n = 0) => (n ? [{ what, state: `${bytes(n)} to go` }] : []);
	return [
		...copying([fs]).flatMap((one) => rebuild(`Rebuilding ${fs.name} on ${one.node}`, [one])),
		...left(`Spread data of ${fs.name} that lacks replicas or shards`, fs.data?.under_replicated),
		...left(`Moving data of ${fs.name} to follow its settings`, fs.data?.to_move),
	];
}

function diskWork(disk: Disk): Work[] {
	const { moving, obstacle, state, replicas } = disk;
	if (moving) {
		const what = `Moving ${replicaNames([moving.filesystem])} from ${diskName(disk)} to ${moving.to}`;
		return [{ what, state: progress(what, moving.copied, moving.total) }];
	}
	if (state !== "emptying") return [];
	const left = obstacle
		? prose(`It waits, because ${obstacle}.`)
		: `${plural(replicas.length, "replica")} to go`;
	return [{ what: `Emptying ${diskName(disk)}`, state: left }];
}

function scrub(name: string, all: Integrity[]): Work[] {
	const runs = all.flatMap(({ scrub }) => scrub?.running ?? []);
	const what = `Scrubbing ${name}`;
	const done = sum(runs, (run) => run.bytes);
	const total = Math.max(
		done,
		sum(runs, (run) => run.bytes_total),
	);
	return runs.length ? [{ what, state: progress(what, done, total) }] : [];
}

export function workCard(status: Status) {
	const all = [
		...(cluster.filesystems.value ?? []).flatMap(filesystemWork),
		...volumeRebuilds(cluster.volumes.value ?? []),
		...status.disks.flatMap(diskWork),
		...status.filesystems.flatMap((fs) => scrub(fs.name, [fs])),
		...scrub("spread data", status.data_volumes),
	];
	const error = cluster.status.error || cluster.filesystems.error;
	return (
		all.length > 0 &&
		card("Rebuilds and scrubs", { value: all, error }, () =>
			table("tasks", all, (_, i) => i, {
				Task: (work) => work.what,
				Progress: (work) => work.state,
			}),
		)
	);
}
