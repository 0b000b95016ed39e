// SPDX-License-Identifier: GPL-2.0-or-later
// A search field that narrows a list.

import { h, redraw } from "./dom";

export class Filter {
	private text = "";
	private words: string[] = [];

	constructor(readonly label: string) {}

	get isActive() {
		return this.words.length > 0;
	}

	/** True if the text has all the words, in any letter case. */
	matches(text: string) {
		const lower = text.toLowerCase();
		return this.words.every((word) => lower.includes(word));
	}

	select<T>(items: T[], textOf: (item: T) => string) {
		return items.filter((item) => !this.isActive || this.matches(textOf(item)));
	}

	/** The text for an empty list, if the filter is the reason. */
	get excuse() {
		return this.isActive ? "Nothing matches the filter." : undefined;
	}

	/** A short list gets no field. */
	view(length = Infinity) {
		if (length <= 8 && !this.text) return null;
		const oninput = (event: Event) => {
			this.text = (event.target as HTMLInputElement).value;
			this.words = this.text.toLowerCase().split(" ").filter(Boolean);
			redraw();
		};
		const { label, text } = this;
		return h("input", {
			type: "search",
			placeholder: label,
			"aria-label": label,
			value: text,
			oninput,
		});
	}
}
