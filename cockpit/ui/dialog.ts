// SPDX-License-Identifier: GPL-2.0-or-later
// The one modal dialog. The browser keeps the focus in it, and closes it on Escape.

import { drawNow, h, redraw, type View } from "./dom";
import { button } from "./widgets";

export interface Dialog {
	title: string;
	body(): View;
	/** The main button, which is disabled without `run`. */
	action?(): { label: string; run?: () => void };
	onClose?(): void;
}

let current: Dialog | undefined;
let outcome: View;
const element = () => document.querySelector("dialog");

export function openDialog(dialog: Dialog) {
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
		action && h("button", { class: "primary", "aria-disabled": !action.run }, action.label);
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
