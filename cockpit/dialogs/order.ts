// SPDX-License-Identifier: GPL-2.0-or-later
// A dialog that runs one command: it asks for the arguments, shows the command, and reports its end.

import { refreshAll } from "../data/cluster";
import { run } from "../data/command";
import { joinWords } from "../data/words";
import { command } from "../ui/commands";
import { closeDialog, type Dialog, elementOf, openDialog, reportIfClosed } from "../ui/dialog";
import { drawNow, redraw, refocus, type View } from "../ui/dom";
import { type Field, Form } from "../ui/form";
import { button, note, notice } from "../ui/widgets";

export interface Order {
	verb: string;
	intro?(form: Form): View;
	fields?: Field[];
	/** What the command would destroy. If there is anything, the button is red. */
	losses?(form: Form): View;
	/** The arguments of cfs, or nothing while there is nothing to do. It may throw a mistake. */
	args(form: Form): string[] | undefined;
	input?(form: Form): string;
	/** If the command refuses and asks for --force, offers that below the refusal. */
	mayForce?: boolean;
	done(form: Form): string;
	/** Makes the outcome from the command's output, and keeps the dialog open with it. */
	result?(output: string): View;
}

/** Asks the cluster what the dialog has to show. `signal` ends the commands that it runs. */
type Preparation = (signal: AbortSignal) => Promise<Order>;

const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));

class OrderDialog implements Dialog {
	private order?: Order;
	private form = new Form([], () => {});
	private step: "editing" | "refused" | "running" | "done" = "editing";
	private report: View;
	private readonly preparation = new AbortController();

	constructor(readonly title: string) {}

	take(order: Order) {
		this.order = order;
		this.report = null;
		this.form = new Form(order.fields ?? [], () => {
			if (this.step === "running") return;
			this.step = "editing";
			this.report = null;
		});
	}

	async prepare(preparation: Preparation, skippable?: string) {
		const skip = button("Skip", "the check", () => this.preparation.abort());
		this.report = skippable ? note(`${skippable} `, skip) : note("Loading…");
		try {
			this.take(await preparation(this.preparation.signal));
		} catch (error) {
			this.report = notice("danger", "The cluster does not tell", messageOf(error));
		}
		drawNow();
		const element = elementOf(this);
		refocus(element?.querySelector("input, select, textarea") ?? element);
	}

	onClose() {
		this.preparation.abort();
	}

	body() {
		const { order, form } = this;
		if (!order || this.step === "done") return this.report;
		const { args, mistake } = this.plan();
		return [
			order.intro?.(form),
			form.view(),
			order.losses?.(form),
			mistake && notice("warning", mistake),
			args && !order.input && command(joinWords(["cfs", ...args]), "block"),
			this.report,
		];
	}

	action() {
		const { order, step } = this;
		if (!order || step === "done") return undefined;
		const { args } = this.plan();
		return {
			label: step === "refused" ? `${order.verb} anyway` : order.verb,
			isRisky: step === "refused" || !!order.losses?.(this.form),
			run: args && step !== "running" ? () => this.execute(order, args) : undefined,
		};
	}

	private plan(): { args?: string[]; mistake?: string } {
		try {
			const args = this.form.isComplete() ? this.order?.args(this.form) : undefined;
			if (args && this.step === "refused") args.splice(2, 0, "--force");
			return { args };
		} catch (error) {
			return { mistake: messageOf(error) };
		}
	}

	private async execute(order: Order, args: string[]) {
		const done = order.done(this.form);
		const entered = JSON.stringify(order.args(this.form));
		let output = "";
		const append = (text: string) => {
			output += text;
		};
		this.step = "running";
		this.report = notice("plain", "Working…", "It continues if you close this dialog.");
		const { ok, message } = await run(args, append, { input: order.input?.(this.form) }).ended;
		refreshAll();
		this.step = "editing";
		if (!ok) {
			const isSame = JSON.stringify(this.plan().args) === entered;
			if (order.mayForce && isSame && message.includes("--force")) this.step = "refused";
			this.report = notice("danger", `${this.title}: not done`, message, output.trim());
		} else if (order.result) {
			this.step = "done";
			this.report = [notice("good", done, message), order.result(output)];
		} else {
			this.report = notice(message ? "warning" : "good", done, output.trim(), message);
			closeDialog(this);
		}
		reportIfClosed(this, this.report);
		this.reveal();
	}

	/** A long form may hide the report, and the button with the focus may be gone. */
	private reveal() {
		drawNow();
		const element = elementOf(this);
		element?.scrollTo(0, element.scrollHeight);
		if (this.step === "done") refocus(element?.querySelector("button"));
		// A second Enter must not accept a loss that nobody has read.
		if (this.step === "refused") refocus(element);
	}
}

export function openOrder(title: string, order: Order) {
	const dialog = new OrderDialog(title);
	dialog.take(order);
	openDialog(dialog);
}

/** With `skippable`, which says what takes time, the user may end the preparation's commands. */
export function prepareOrder(title: string, preparation: Preparation, skippable?: string) {
	const dialog = new OrderDialog(title);
	dialog.prepare(preparation, skippable);
	openDialog(dialog);
	redraw();
}
