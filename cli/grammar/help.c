/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/grammar/help.h"

#include <ctype.h>
#include <string.h>

#include "cli/grammar/synopsis.h"

enum { WIDTH = 79, USAGE_INDENT = 11, SHORT_TEXT_MAX = 64, NAME_WIDTH = 10, SUMMARY_WIDTH = 23 };

/* ---- all commands ---- */

/* NULL at the end of the group. */
static const struct grammar_row *next_command(const struct grammar_row *row)
{
	while ((++row)->kind >= ROW_SUBCOMMAND)
		;
	return row->kind == ROW_COMMAND ? row : NULL;
}

/* Two commands a line, or they would not fit on a screen of 24 lines. */
static void print_group(FILE *out, const struct grammar_row *group)
{
	const struct grammar_row *row = next_command(group);

	fprintf(out, "%s:\n", group->name);
	while (row) {
		const struct grammar_row *right = next_command(row);

		fprintf(out, "  cfs %-*s %-*s", NAME_WIDTH, row->name, right ? SUMMARY_WIDTH : 0,
			row->summary);
		if (right)
			fprintf(out, "  cfs %-*s %s", NAME_WIDTH, right->name, right->summary);
		fputc('\n', out);
		row = right ? next_command(right) : NULL;
	}
}

void help_print_overview(FILE *out)
{
	fputs("usage: cfs COMMAND [SUBCOMMAND] [OPTION...] [ARGUMENT...]; add -h for more\n", out);
	for (const struct grammar_row *row = grammar; row->kind; row++)
		if (row->kind == ROW_GROUP && row->name)
			print_group(out, row);
}

/* ---- synopses ---- */

static const char *names_of(const struct grammar_row *sub, char ret_text[SHORT_TEXT_MAX])
{
	snprintf(ret_text, SHORT_TEXT_MAX, "%s%s%s", sub->name, sub->aliases ? "|" : "",
		 sub->aliases ?: "");
	return ret_text;
}

/* The command line for form NR of ROW. False if there is no such form. */
static bool format_line(const struct grammar_row *row, unsigned nr, char *ret_line, size_t size)
{
	char form[GRAMMAR_TEXT_MAX], names[SHORT_TEXT_MAX], sub[SHORT_TEXT_MAX + 3] = "";

	if (!synopsis_form(row, nr, form))
		return false;
	if (row->kind == ROW_SUBCOMMAND)
		snprintf(sub, sizeof(sub), row->is_default ? " [%s]" : " %s", names_of(row, names));
	snprintf(ret_line, size, "cfs %s%s%s%s", grammar_command_of(row)->name, sub,
		 *form ? " " : "", form);
	return true;
}

/* Breaks LINE only before an option. */
static void print_wrapped(const char *prefix, const char *line)
{
	int column = printf("%s", prefix);

	while (*line) {
		int len = 1;

		while (line[len] && strncmp(line + len, " [", 2) != 0)
			len++;
		if (column + len > WIDTH && *line == ' ')
			column = printf("\n%*s", USAGE_INDENT - 1, "") - 1;
		column += printf("%.*s", len, line);
		line += len;
	}
	putchar('\n');
}

static void print_forms(const struct grammar_row *row, const char **prefix)
{
	char line[2 * GRAMMAR_TEXT_MAX];

	for (unsigned nr = 0; format_line(row, nr, line, sizeof(line)); nr++) {
		print_wrapped(*prefix, line);
		*prefix = "  or:  ";
	}
}

void help_print_usage(const struct grammar_row *row)
{
	const char *prefix = "Usage: ";

	if (row->kind == ROW_COMMAND)
		FOR_EACH_SUB(sub, row)
			print_forms(sub, &prefix);
	print_forms(row, &prefix);
}

static void print_synopsis(const struct grammar_row *row, const char *page)
{
	char line[2 * GRAMMAR_TEXT_MAX];

	for (unsigned nr = 0; format_line(row, nr, line, sizeof(line)); nr++)
		printf("%s\t%s\n", page ?: "-", line);
}

void help_print_synopses(void)
{
	for (const struct grammar_row *row = grammar; row->kind; row++) {
		if (row->kind != ROW_COMMAND)
			continue;
		FOR_EACH_SUB(sub, row)
			print_synopsis(sub, row->page);
		print_synopsis(row, row->page);
	}
}

/* ---- one command ---- */

/* "list, show: as JSON" tells the reader of the whole command's help where the option applies. */
static const char *without_subcommands(const struct grammar_row *command, const char *doc,
				       char ret_doc[GRAMMAR_TEXT_MAX])
{
	const char *colon = strstr(doc, ": ");

	snprintf(ret_doc, GRAMMAR_TEXT_MAX, "%.*s", (int)strcspn(doc, ",:"), doc);
	if (!colon || !grammar_find_sub(command, ret_doc))
		return doc;
	snprintf(ret_doc, GRAMMAR_TEXT_MAX, "%c%s", toupper((unsigned char)colon[2]), colon + 3);
	return ret_doc;
}

static void print_options_of(const struct grammar_row *sub, const struct argp *argp)
{
	struct argp_option rows[HELP_OPTIONS_MAX + 1] = { 0 };
	const struct argp shown = { rows, .children = argp->children };
	char docs[HELP_OPTIONS_MAX][GRAMMAR_TEXT_MAX];
	const struct argp_option *heading = NULL;
	size_t nr = 0;

	for (const struct argp_option *o = argp->options; o->doc; o++) {
		if (!o->name)
			heading = o;
		if (!o->name || !synopsis_takes(sub, sub->synopsis, o->name))
			continue;
		if (heading && synopsis_is_wildcard(sub->synopsis))
			rows[nr++] = *heading;
		heading = NULL;
		rows[nr] = *o;
		rows[nr].doc = without_subcommands(grammar_command_of(sub), o->doc, docs[nr]);
		nr++;
	}
	printf("%c%s.\n\n", toupper((unsigned char)sub->summary[0]), sub->summary + 1);
	argp_help(&shown, stdout, ARGP_HELP_LONG, NULL);
}

static void print_subcommands(const struct grammar_row *command)
{
	char names[SHORT_TEXT_MAX];

	puts("\nSubcommands, each with its own -h:");
	FOR_EACH_SUB(sub, command)
		printf("  %-17s %s\n", names_of(sub, names), sub->summary);
}

void help_print(const struct grammar_row *row, const struct argp *argp)
{
	const struct grammar_row *command = grammar_command_of(row);

	help_print_usage(row);
	if (row != command && !row->has_function) {
		print_options_of(row, argp);
	} else {
		argp_help(argp, stdout, ARGP_HELP_PRE_DOC, NULL);
		if (row == command && grammar_next_sub(command))
			print_subcommands(command);
		putchar('\n');
		argp_help(argp, stdout, ARGP_HELP_LONG | ARGP_HELP_POST_DOC, NULL);
	}
	printf("\nExample:\n  %s\n\nMore: %s(1).\n", row->example, command->page ?: "cfs");
}
