// SPDX-License-Identifier: GPL-2.0-or-later
// Figures as text. An unknown one is a dash.

export type Figure = number | null | undefined;

export const UNKNOWN = "–";
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

export function bytes(n: Figure) {
	if (typeof n !== "number") return UNKNOWN;
	const power = Math.floor(Math.log2(Math.max(n, 1)) / 10);
	const scaled = n / 1024 ** power;
	return `${scaled.toFixed(power && scaled < 10 ? 1 : 0)}\u00a0${UNITS[power]}`;
}

export const count = (n: Figure) => n?.toLocaleString() ?? UNKNOWN;

export const percent = (n: Figure) => (typeof n === "number" ? `${Math.round(n)}%` : UNKNOWN);

export function duration(seconds: number) {
	const hours = Math.floor(seconds / 3600);
	if (hours < 2) return `${Math.ceil(seconds / 60)} min`;
	return hours < 48 ? `${hours} hours` : `${Math.round(hours / 24)} days`;
}

export function time(seconds: number) {
	const date = new Date(seconds * 1000);
	const isToday = date.toDateString() === new Date().toDateString();
	if (isToday) return date.toLocaleTimeString();
	return date.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
}

export const capitalized = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

function inLargestUnit(n: number, units: [string, number][]) {
	const [name, size] = units.find(([, size]) => n >= size && n % size === 0) ?? ["", 1];
	return `${n / size}${name}`;
}

/** As an argument of cfs, without rounding. */
export const exactBytes = (n: number) =>
	inLargestUnit(
		n,
		["T", "G", "M", "K"].map((name, i) => [name, 1024 ** (4 - i)]),
	);

export const exactTime = (seconds: number) =>
	inLargestUnit(seconds, Object.entries({ d: 86400, h: 3600, min: 60, s: 1 }));
