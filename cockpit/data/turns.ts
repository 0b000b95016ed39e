// SPDX-License-Identifier: GPL-2.0-or-later
// A dry run holds its processes as a move does, so a second one would be refused meanwhile.

const last = new Map<string, Promise<void>>();

/** Runs `task` after the earlier tasks for the same object. */
export function inTurn(object: string, task: () => Promise<void>) {
	last.set(object, (last.get(object) ?? Promise.resolve()).then(task));
}
