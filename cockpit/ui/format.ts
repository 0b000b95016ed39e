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
	return isToday ? date.toLocaleTimeString() : date.toLocaleString();
}
