// SPDX-License-Identifier: GPL-2.0-or-later
// The parts that cards and dialogs share.

import { prose } from "./commands";
import { h, redraw, type View } from "./dom";
import { bytes, count, type Figure, UNKNOWN } from "./format";

export type Tone = "good" | "warning" | "danger" | "plain";

export const badge = (tone: Tone, text: string) => h("span", { class: `badge ${tone}` }, text);

export const note = (...text: View[]) => h("p", { class: "note" }, text);

export function notice(tone: Tone, title: string, ...details: View[]) {
	const role = tone === "danger" ? "alert" : "status";
	return h(
		"div",
		{ class: `notice ${tone}`, role },
		h("strong", {}, title),
		details.map(
			(detail) => detail && h("p", {}, typeof detail === "string" ? prose(detail) : detail),
		),
	);
}

/** Screen readers also get the object, which others see from the button's place. */
export function button(verb: string, object: string, onclick: () => void) {
	return h("button", { type: "button", "aria-label": `${verb} ${object}`.trim(), onclick }, verb);
}

export const buttons = (...all: View[]) => h("div", { class: "buttons" }, all);

export function progress(label: string, done: number, total: number) {
	const bar = h("progress", { max: total, value: Math.min(done, total), "aria-label": label });
	return h("div", { class: "meter" }, bar, `${bytes(done)} of ${bytes(total)}`);
}

export function meter(label: string, used: Figure, size: Figure, format = bytes) {
	if (typeof used !== "number" || !size) return UNKNOWN;
	const tone = used > 0.9 * size && "danger";
	const bar = h("progress", { class: tone, max: size, value: used, "aria-label": label });
	return h("div", { class: "meter" }, bar, `${format(used)} of ${format(size)}`);
}

/** Shows the feed's value, and says so if that is missing or out of date. */
export function card<T>(
	title: string,
	feed: { value?: T; error: string },
	body: (value: T) => View,
	tools?: View,
) {
	const { value, error } = feed;
	return h(
		"section",
		{ class: "card", "aria-label": title, tabindex: -1 },
		h(
			"header",
			{},
			h("h2", {}, title),
			error && badge("warning", "out of date"),
			h("div", { class: "tools" }, tools),
		),
		error ? note(prose(error)) : value === undefined && note("Loading…"),
		value !== undefined && h("div", { class: !!error && "stale" }, body(value)),
	);
}

const limits = new Map<string, number>();

/** The first items of the list `name`, and a button for more. This keeps the document small. */
export function shorten<T>(name: string, items: T[], first: number): [T[], View] {
	const limit = limits.get(name) ?? first;
	const rest = items.length - limit;
	const onclick = () => {
		limits.set(name, rest > 0 ? limit * 4 : first);
		redraw();
	};
	const text = rest > 0 ? `${count(rest)} more` : "Show fewer";
	const props = { type: "button", class: "more", "aria-label": `${text} ${name}`, onclick };
	return [items.slice(0, limit), items.length > first && h("button", props, text)];
}

/** `columns` maps each heading to its cell. */
export function table<T>(
	name: string,
	items: T[],
	keyOf: (item: T, index: number) => string | number,
	columns: Record<string, (item: T) => View>,
	empty = `There are no ${name}.`,
) {
	if (!items.length) return note(prose(empty));
	const [shown, more] = shorten(name, items, 8);
	const headings = Object.keys(columns).map((text) => h(text ? "th" : "td", {}, text));
	const cells = (item: T) =>
		Object.entries(columns).map(([heading, cell]) =>
			h("td", { "data-label": heading }, h("div", {}, cell(item))),
		);
	const rows = shown.map((item, i) => h("tr", { key: keyOf(item, i) }, cells(item)));
	return [h("table", {}, h("thead", {}, h("tr", {}, headings)), h("tbody", {}, rows)), more];
}
