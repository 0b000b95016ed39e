// SPDX-License-Identifier: GPL-2.0-or-later
// The part of Cockpit's base1/cockpit.js that the page uses.

interface CockpitProcess {
	stream(onData: (data: Uint8Array) => void): void;
	done(onSuccess: (output: unknown, stderr?: string) => void): void;
	fail(onFailure: (error: { problem: string | null; message: string }) => void): void;
	input(data: Uint8Array): void;
	close(problem: string): void;
}

interface CockpitSuperuser {
	Current?: string;
	wait(onReady: () => void): void;
	addEventListener(type: "changed", listener: () => void): void;
}

declare const cockpit: {
	hidden: boolean;
	addEventListener(type: "visibilitychange", listener: () => void): void;
	spawn(
		argv: string[],
		options: { superuser: "try"; err: "message" | "out"; binary: true },
	): CockpitProcess;
	dbus(
		name: null,
		options: { bus: "internal" },
	): { proxy(name: "cockpit.Superuser", path: string): CockpitSuperuser };
};
