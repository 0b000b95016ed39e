// SPDX-License-Identifier: GPL-2.0-or-later
// Converts between a command's words and one line of text. No shell ever gets such a line.

const WORD = /(?:[^\s'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/gs;
const QUOTED = /\\(.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/gs;

/** Quotes and backslashes work as in a shell, and nothing is expanded. */
export function splitWords(line: string) {
	if (line.replace(WORD, "").trim())
		throw new Error("The command has a quote that is not closed, or ends in a backslash.");
	const unquote = (_: string, escaped?: string, single?: string, double = "") =>
		escaped ?? single ?? double.replace(/\\(["\\$`])/g, "$1");
	return (line.match(WORD) ?? []).map((word) => word.replace(QUOTED, unquote));
}

const quote = (word: string) =>
	/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replace(/'/g, "'\\''")}'`;

/** For people, who may paste it into a shell. */
export const joinWords = (words: string[]) => words.map(quote).join(" ");
