// SPDX-License-Identifier: GPL-2.0-or-later
// Runs cfs, without a shell. This is the page's only way to the cluster.

export interface Outcome {
	ok: boolean;
	/** Standard error, or why the command did not run. */
	message: string;
}

export interface Command {
	ended: Promise<Outcome>;
	stop(): void;
}

interface Options {
	/** With "out", standard error is a part of the text. */
	err?: "message" | "out";
	input?: string;
	signal?: AbortSignal;
}

export function run(
	args: string[],
	onText?: (text: string) => void,
	{ err = "message", input, signal }: Options = {},
): Command {
	// Binary, because a log need not be valid UTF-8.
	const child = cockpit.spawn(["cfs", ...args], { superuser: "try", err, binary: true });
	const stop = () => child.close("cancelled");
	if (input !== undefined) child.input(new TextEncoder().encode(input));
	signal?.addEventListener("abort", stop);
	const decoder = new TextDecoder();
	child.stream((data) => {
		onText?.(decoder.decode(data, { stream: true }));
	});
	const ended = new Promise<Outcome>((resolve) => {
		child.done((_, stderr) => resolve({ ok: true, message: stderr?.trim() ?? "" }));
		child.fail(({ problem, message }) =>
			resolve({
				ok: false,
				message: problem === "not-found" ? "The command cfs is missing: install CFS." : message,
			}),
		);
	});
	return { ended, stop };
}

function parse<T>(text: string): T | undefined {
	try {
		return JSON.parse(text);
	} catch {
		return undefined;
	}
}

/** For a command that prints one JSON value, which it may also do when it fails. */
export async function ask<T>(
	args: string[],
	signal?: AbortSignal,
): Promise<Outcome & { value?: T }> {
	if (signal?.aborted) return { ok: false, message: "" };
	let output = "";
	const append = (text: string) => {
		output += text;
	};
	const outcome = await run(args, append, { signal }).ended;
	return { ...outcome, value: parse<T>(output) };
}

/** The same, but throws the command's message if there is no value. */
export async function need<T>(args: string[], signal?: AbortSignal): Promise<T> {
	const { value, message } = await ask<T>(args, signal);
	if (value === undefined) throw new Error(message || `cfs ${args[0]} has given no answer.`);
	return value;
}

/** For a command that prints a JSON value on each line. */
export function follow<T>(args: string[], onValue: (value: T) => void): Command {
	let unfinished = "";
	return run(args, (text) => {
		const lines = text.split("\n");
		lines[0] = unfinished + lines[0];
		unfinished = lines.pop() ?? "";
		for (const line of lines) {
			const value = parse<T>(line);
			if (value !== undefined) onValue(value);
		}
	});
}
