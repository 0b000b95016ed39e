// SPDX-License-Identifier: GPL-2.0-or-later
// Keeps the output of one command current. A feed runs one process at a time, however long that
// hangs, and none while the page is hidden.

import { redraw } from "../ui/dom";
import { ask, type Command, follow } from "./command";

const PATIENCE_MS = 15_000;
const MIN_PAUSE_MS = 1000;
const RETRY_MS = 3000;

const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

async function untilVisible() {
	while (cockpit.hidden) await sleep(MIN_PAUSE_MS);
}

export class Feed<T> {
	/** The last answer. It is out of date while there is an error. */
	value?: T;
	error = "";
	private watchdog?: number;
	private wake?: () => void;

	constructor(private readonly args: string[]) {}

	/** Makes a polling feed ask again soon. */
	refresh() {
		this.wake?.();
	}

	/** While `isWanted` is false, the feed runs nothing and has no value. */
	async poll(intervalMs: number, onValue?: (value: T) => void, isWanted = () => true) {
		for (;;) {
			await untilVisible();
			if (!isWanted()) {
				if (this.value !== undefined || this.error) this.set(undefined);
				await sleep(MIN_PAUSE_MS);
				continue;
			}
			const woken = new Promise<void>((resolve) => {
				this.wake = resolve;
			});
			this.expectAnswer();
			const { ok, value, message } = await ask<T>(this.args);
			if (value === undefined) this.fail(message);
			else this.set(value, ok ? "" : message);
			if (value !== undefined) onValue?.(value);
			await Promise.all([sleep(MIN_PAUSE_MS), Promise.race([woken, sleep(intervalMs)])]);
		}
	}

	/**
	 * `reduce` makes the value from a line and the earlier value of the same process. The silence
	 * of a "periodic" command is an error.
	 */
	async stream<Line>(pace: "periodic" | "sporadic", reduce: (line: Line, earlier?: T) => T) {
		let command: Command | undefined;
		cockpit.addEventListener("visibilitychange", () => {
			if (cockpit.hidden) command?.stop();
		});
		for (;;) {
			await untilVisible();
			let value: T | undefined;
			if (pace === "periodic") this.expectAnswer();
			command = follow<Line>(this.args, (line) => {
				value = reduce(line, value);
				this.set(value);
				if (pace === "periodic") this.expectAnswer();
			});
			const { message } = await command.ended;
			clearTimeout(this.watchdog);
			if (!cockpit.hidden) this.fail(message);
			await sleep(RETRY_MS);
		}
	}

	private expectAnswer() {
		const message = `cfs ${this.args[0]} has not answered for over ${PATIENCE_MS / 1000} seconds.`;
		this.watchdog = setTimeout(() => this.fail(message), PATIENCE_MS);
	}

	private set(value: T | undefined, error = "") {
		clearTimeout(this.watchdog);
		this.value = value;
		this.error = error;
		redraw();
	}

	private fail(message: string) {
		this.set(this.value, message || `cfs ${this.args[0]} has ended without an answer.`);
	}
}
