// SPDX-License-Identifier: GPL-2.0-or-later
// Modal dialogs, of which one can open another. The browser keeps the focus in the last, and closes
// that on Escape.

import { drawNow, h, redraw, refocus, type View } from "./dom";
import { button } from "./widgets";

export interface Dialog {
	title: string;
	body(): View;
	/** The main button, which is disabled without `run`. */
	action?(): { label: string; isRisky?: boolean; run?: () => void } | undefined;
	onClose?(): void;
	/** Takes the outcome of a dialog that this one has opened. */
	onOutcome?(view: View): void;
}

interface Layer {
	id: string;
	dialog: Dialog;
	/** The card and the button that opened the dialog. The button may be gone when it closes. */
	openers: (Element | null | undefined)[];
}

let layers: Layer[] = [];
let opened = 0;
let outcome: View;

const layerOf = (dialog: Dialog | null) => layers.find((layer) => layer.dialog === dialog);

export const elementOf = (dialog: Dialog) =>
	document.getElementById(layerOf(dialog)?.id ?? "") as HTMLDialogElement | null;

export function openDialog(dialog: Dialog) {
	const opener = document.activeElement;
	const openers = [opener?.closest("section, dialog"), opener];
	layers.push({ id: `dialog-${++opened}`, dialog, openers });
	outcome = null;
	drawNow();
	elementOf(dialog)?.showModal();
}

export function closeDialog(dialog: Dialog) {
	const layer = layerOf(dialog);
	if (!layer) return;
	elementOf(dialog)?.close();
	layers = layers.filter((other) => other !== layer);
	dialog.onClose?.();
	drawNow();
	layer.openers.forEach(refocus);
}

/** An action outlives its dialog. Its outcome then appears in a corner of the page. */
export function reportIfClosed(dialog: Dialog | null, view: View) {
	const top = layers.at(-1)?.dialog;
	if (layerOf(dialog)) return redraw();
	if (top?.onOutcome) top.onOutcome(view);
	else outcome = view;
	redraw();
}

function form(dialog: Dialog) {
	const action = dialog.action?.();
	const onsubmit = (event: Event) => {
		event.preventDefault();
		dialog.action?.()?.run?.();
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
	const close = button("Close", "dialog", () => closeDialog(dialog));
	return h(
		"form",
		{ onsubmit },
		h("h2", {}, dialog.title),
		dialog.body(),
		h("footer", {}, submit, close),
	);
}

function layerView({ id, dialog }: Layer) {
	const oncancel = (event: Event) => {
		event.preventDefault();
		closeDialog(dialog);
	};
	const onclose = () => closeDialog(dialog);
	const props = { key: id, id, tabindex: -1, "aria-label": dialog.title, oncancel, onclose };
	return h("dialog", props, form(dialog));
}

export function overlays() {
	const dismiss = button("Dismiss", "message", () => reportIfClosed(null, null));
	return [layers.map(layerView), outcome && h("aside", {}, outcome, dismiss)];
}
