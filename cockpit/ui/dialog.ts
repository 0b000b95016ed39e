// SPDX-License-Identifier: GPL-2.0-or-later
// The one modal dialog. The browser keeps the focus in it, and closes it on Escape.

import { drawNow, h, redraw, refocus, type View } from "./dom";
import { button } from "./widgets";

export interface Dialog {
	title: string;
	body(): View;
	/** The main button, which is disabled without `run`. */
	action?(): { label: string; isRisky?: boolean; run?: () => void };
	onClose?(): void;
}

let current: Dialog | undefined;
let outcome: View;
/** The card and the button that opened the dialog. The button may be gone when it closes. */
let openers: (Element | null | undefined)[] = [];
const element = () => document.querySelector("dialog");

export function openDialog(dialog: Dialog) {
	openers = [document.activeElement?.closest("section"), document.activeElement];
	current = dialog;
	outcome = null;
	drawNow();
	element()?.showModal();
}

function closeDialog() {
	element()?.close();
	current?.onClose?.();
	current = undefined;
	drawNow();
	openers.forEach(refocus);
}

/** An action outlives its dialog. Its outcome then appears in a corner of the page. */
export function reportIfClosed(dialog: Dialog | null, view: View) {
	if (dialog !== current) outcome = view;
	redraw();
}

function form(dialog: Dialog) {
	const action = dialog.action?.();
	const onsubmit = (event: Event) => {
		event.preventDefault();
		dialog.action?.().run?.();
		redraw();
	};
	// A button with `disabled` would drop the focus.
	const submit =
		action &&
		h(
			"button",
			{ class: action.isRisky ? "primary danger" : "primary", "aria-disabled": !action.run },
			action.label,
		);
	return h(
		"form",
		{ onsubmit },
		h("h2", {}, dialog.title),
		dialog.body(),
		h("footer", {}, submit, button("Close", "dialog", closeDialog)),
	);
}

export function overlays() {
	const dismiss = button("Dismiss", "message", () => reportIfClosed(null, null));
	return [
		current && h("dialog", { "aria-label": current.title, oncancel: closeDialog }, form(current)),
		outcome && h("aside", {}, outcome, dismiss),
	];
}
