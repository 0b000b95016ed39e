// SPDX-License-Identifier: GPL-2.0-or-later
// The fields of a dialog, and what the user has entered.

import { h, redraw, type View } from "./dom";

export interface Field {
	name: string;
	label: string;
	/** The first value. That of a ticked checkbox is "yes". */
	value?: string;
	hint?: string;
	placeholder?: string;
	kind?: "lines" | "file" | "checkbox" | "number";
	/** Values and their labels, of which the user picks one. */
	choices?: [string, string][];
	suggestions?: string[];
	isRequired?: boolean;
	isWide?: boolean;
	/** A heading before this field. */
	heading?: string;
	/** Without it, the field is always there. A field that is not shown counts as empty. */
	isShown?: (form: Form) => boolean;
}

export const choices = (labels: Record<string, string>) => Object.entries(labels);

export class Form {
	private readonly entered = new Map<string, string>();

	constructor(
		private readonly fields: Field[],
		private readonly onChange: () => void,
	) {}

	/** Without the blanks around it, which come with pasted text. */
	get(name: string) {
		const field = this.fields.find((field) => field.name === name);
		return field && this.isShown(field) ? this.raw(field).trim() : "";
	}

	/** The names of the fields that no longer have their first value. */
	changed() {
		return this.shown()
			.filter((field) => this.raw(field).trim() !== this.first(field).trim())
			.map(({ name }) => name);
	}

	/** --NAME=VALUE for each of these fields that is filled in, so no value can become an option. */
	options(...names: string[]) {
		return names.flatMap((name) => (this.get(name) ? `--${name}=${this.get(name)}` : []));
	}

	lines(name: string) {
		return this.get(name)
			.split("\n")
			.flatMap((line) => line.trim() || []);
	}

	isComplete() {
		return this.shown().every((field) => !field.isRequired || this.get(field.name));
	}

	view(): View {
		const row = (field: Field) => [
			field.heading && h("h3", { key: field.heading }, field.heading),
			this.labelled(field),
		];
		return this.fields.length > 0 && h("div", { class: "fields" }, this.shown().map(row));
	}

	private isShown(field: Field): boolean {
		return field.isShown?.(this) ?? true;
	}

	private shown() {
		return this.fields.filter((field) => this.isShown(field));
	}

	private first(field: Field) {
		return field.value ?? field.choices?.[0]?.[0] ?? "";
	}

	private raw(field: Field) {
		return this.entered.get(field.name) ?? this.first(field);
	}

	private labelled(field: Field) {
		const { name, label, hint, kind, isWide } = field;
		const shape = kind === "checkbox" ? "wide checkbox" : (isWide || kind === "file") && "wide";
		return h(
			"label",
			{ key: name, class: shape },
			h("span", {}, label),
			this.control(field),
			hint && h("small", {}, hint),
		);
	}

	private control(field: Field): View {
		const { name, kind, placeholder, suggestions, isRequired } = field;
		const value = this.raw(field);
		const oninput = (event: Event) => {
			const target = event.target as HTMLInputElement;
			this.entered.set(name, kind !== "checkbox" ? target.value : target.checked ? "yes" : "");
			this.onChange();
			redraw();
		};
		const props = { name, oninput, placeholder, required: isRequired, spellcheck: "false" };
		if (field.choices) {
			const options = field.choices.map(([choice, label]) =>
				h("option", { value: choice, selected: choice === value }, label),
			);
			return h("select", { name, onchange: oninput }, options);
		}
		if (kind === "checkbox") return h("input", { ...props, type: kind, checked: !!value });
		if (kind === "lines" || kind === "file")
			return h("textarea", { ...props, class: kind, rows: kind === "file" ? 14 : 2 }, value);
		const list = suggestions && `suggestions-${name}`;
		const inputmode = kind === "number" && "numeric";
		return [
			h("input", { ...props, value, list, inputmode, autocomplete: "off", autocapitalize: "off" }),
			suggestions &&
				h(
					"datalist",
					{ id: list },
					suggestions.map((value) => h("option", { value })),
				),
		];
	}
}
