// SPDX-License-Identifier: GPL-2.0-or-later
// What needs the user's attention: each cause once, with its consequences.

import type { Job, Problem, Status } from "./types";

export interface Trouble {
	cause: Problem;
	consequences: Problem[];
}

/** Some of its copies run, but not all. */
export const isDegraded = (job: Job) => job.down && job.running > 0;

const warning = (kind: string, text: string, remedy: string | null): Problem => ({
	severity: "warning",
	kind,
	text,
	remedy,
});

/** The status leaves out the jobs of ordinary users. */
function jobWarnings({ problems }: Status, jobs: Job[]) {
	const [dead, another] = problems.filter(({ kind }) => kind === "node_down");
	return jobs
		.filter(({ down, uid }) => down && uid)
		.map((job) => {
			const { owner, name, running, count, state, reason } = job;
			const what = isDegraded(job) ? `is degraded: ${running} of ${count} copies run` : "is down";
			const lacksNode =
				state === "lost" || (state === "waiting" && /\bnodes?\b/.test(reason ?? ""));
			const followsNode = lacksNode && !another;
			const cause = followsNode ? dead?.id : null;
			return { ...warning("job", `the job ${owner}/${name} ${what}`, reason), cause };
		});
}

/** These leave the cluster healthy. */
function warnings(status: Status) {
	const filling = status.nodes.filter((node) => node.disk_filling).map(({ name }) => name);
	const names = filling.slice(0, 8).join(", ") + (filling.length > 8 ? " and more nodes" : "");
	const text = `${filling.length > 1 ? "disks" : "a disk"} of ${names} ${filling.length > 1 ? "are" : "is"} nearly full`;
	const risks = status.health === "healthy" ? status.risks : [];
	return [
		...(status.warnings ?? []).filter(({ cause }) => !cause),
		...(filling.length
			? [warning("filling", text, "Delete files or snapshots, or add a disk.")]
			: []),
		...risks.map(({ node, filesystem, remedy }) =>
			warning("risk", `a failure of ${node} would stop ${filesystem ?? "the cluster"}`, remedy),
		),
	];
}

/** The first trouble of each kind comes first, so that many of one kind hide no other. */
function varied(troubles: Trouble[]) {
	const firsts = new Map<string, Trouble>();
	for (const one of troubles) if (!firsts.has(one.cause.kind)) firsts.set(one.cause.kind, one);
	return [...new Set([...firsts.values(), ...troubles])];
}

export function troublesOf(status: Status, jobs: Job[]): Trouble[] {
	const all = [...status.problems, ...warnings(status), ...jobWarnings(status, jobs)];
	const byId = new Map(all.flatMap((problem) => (problem.id ? [[problem.id, problem]] : [])));
	const rootOf = (problem: Problem, seen: Problem[] = []): Problem => {
		const cause = byId.get(problem.cause ?? "");
		return cause && !seen.includes(problem) ? rootOf(cause, [...seen, problem]) : problem;
	};
	const troubles = new Map<Problem, Trouble>();
	for (const problem of all) {
		const cause = rootOf(problem);
		const trouble = troubles.get(cause) ?? { cause, consequences: [] };
		troubles.set(cause, trouble);
		if (problem !== cause) trouble.consequences.push(problem);
	}
	return varied([...troubles.values()]);
}
