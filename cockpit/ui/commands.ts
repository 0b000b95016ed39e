// SPDX-License-Identifier: GPL-2.0-or-later
// Shows a command apart from the text around it, with a button that copies it.

import { h, redraw, type View } from "./dom";

const COPIED_MS = 2000;
const ICONS = { copy: "M5.5 5.5h8v8h-8zM2.5 10.5v-8h8", done: "M2.5 8.5l4 4l7-9" };

const VERBS = `up node token key init join drain remove leave upgrade recover disk status top doctor
	events fs tier quota snapshot scrub sync export import backup run job migrate balance ip service
	notify`;
/** The messages of cfs do not mark their commands. One ends at punctuation, or at such a word. */
const PROSE = `a about after afterwards again an and are as at attaches before brings but by can cannot
	changes does empties ends first for from gives has here if in instead into is it keeps lists makes
	moves names no now of on once or prints proposes reports says shows so that the them then there to
	too until when which while with without would`;
const anyOf = (words: string) => words.split(/\s+/).join("|");
const END = "(?=[.,;:)]*(?:\\s|$))";
const ARGUMENT = ` (?!(?:${anyOf(PROSE)})${END})[\\w./=@+:-]*[\\w/-]${END}`;
/** "cfs job: " only says who speaks. */
const COMMAND = new RegExp(`\\b(cfs (?:${anyOf(VERBS)})(?!:| drain:)${END}(?:${ARGUMENT})*)`);

let copied: string | undefined;

async function copy(text: string, button: Element) {
	try {
		await navigator.clipboard.writeText(text);
	} catch {
		// Without TLS there is no such clipboard. If this fails too, the text stays selected.
		getSelection()?.selectAllChildren(button.previousElementSibling ?? button);
		if (!document.execCommand("copy")) return;
	}
	copied = text;
	redraw();
	setTimeout(() => {
		if (copied === text) copied = undefined;
		redraw();
	}, COPIED_MS);
}

export function command(text: string, shape: "inline" | "block" = "inline") {
	const onclick = (event: Event) => copy(text, event.currentTarget as Element);
	const title = copied === text ? "Copied" : "Copy";
	const path = h("path", { d: copied === text ? ICONS.done : ICONS.copy });
	const words = text.split(" ").map((word, i) => [i > 0 && " ", h("span", {}, word)]);
	const icon = h("svg", { viewBox: "0 0 16 16", "aria-hidden": "true" }, path);
	return h(
		"span",
		{ class: `command ${shape}` },
		h("code", {}, words),
		h("button", { type: "button", title, "aria-label": `${title} ${text}`, onclick }, icon),
	);
}

/** Text in which the commands of cfs are set off. */
export const prose = (text: string): View =>
	text.split(COMMAND).map((part, i) => (i % 2 ? command(part) : part));
