// SPDX-License-Identifier: GPL-2.0-or-later
// A small graph of one figure over the last minutes.

import { h } from "./dom";
import type { Figure } from "./format";

const MIN_SPAN_MS = 60_000;
const GAP_MS = 20_000;

function spanOf(moments: { ms: number }[]) {
	return Math.max(MIN_SPAN_MS, (moments.at(-1)?.ms ?? 0) - (moments[0]?.ms ?? 0));
}

export const period = (moments: { ms: number }[]) =>
	`last ${Math.round(spanOf(moments) / 60_000)} min`;

/** The scale reaches at least `top`. The line breaks where the figure is unknown. */
export function graph<T extends { ms: number }>(
	label: string,
	moments: T[],
	figure: (moment: T) => Figure,
	top: number,
) {
	const end = moments.at(-1)?.ms ?? 0;
	const span = spanOf(moments);
	const points = moments.map((moment) => ({ ms: moment.ms, value: figure(moment) }));
	const max = Math.max(top, ...points.map(({ value }) => value ?? 0));
	const x = (ms: number) => (100 - (100 * (end - ms)) / span).toFixed(1);
	const y = (value: number) => (100 - (100 * value) / max).toFixed(1);
	let line = "";
	let area = "";
	for (const [i, to] of points.entries()) {
		const from = points[i - 1];
		if (typeof from?.value !== "number" || typeof to.value !== "number") continue;
		if (to.ms - from.ms > GAP_MS) continue;
		const step = `M${x(from.ms)} ${y(from.value)}L${x(to.ms)} ${y(to.value)}`;
		line += step;
		area += `${step}V100H${x(from.ms)}Z`;
	}
	const title = `${label}, ${period(moments)}`;
	const props = { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" };
	const paths = [h("path", { class: "area", d: area }), h("path", { class: "line", d: line })];
	return h("div", { class: "graph", role: "img", title }, h("svg", props, paths));
}
