/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/complete/complete.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/complete/values.h"
#include "cli/grammar/synopsis.h"
#include "cli/lib/args.h"

enum { OPERANDS_MAX = 8, WORDS_MAX = 256 };

/* The command line, as far as it is typed. */
struct line {
	const struct grammar_row *command, *row; /* row: the subcommand, once it is known */
	const struct argp_option *options;
	uint64_t given; /* a bit for each of the options */
	const char *operands[WORDS_MAX];
	size_t nr_operands;
	const struct argp_option *pending; /* the last word, which needs a value */
	bool is_quoted; /* after -- */
	struct partial typed;
};

/* One form of a synopsis. */
struct form {
	char text[GRAMMAR_TEXT_MAX];
	struct operand {
		const char *spec;
		bool is_optional, repeats;
	} operands[OPERANDS_MAX];
	size_t nr_operands;
};

static const struct argp_option state_dir_option = { "state-dir", 0, "DIR" };

/* The words behind the command. cli_parse() has no context to pass on. */
static char **command_line;

/* ---- the command line ---- */

/* NAME may be abbreviated, and ends at = or with the word. */
static const struct argp_option *find_long(const struct line *l, const char *name)
{
	const size_t len = strcspn(name, "=[]");
	const struct argp_option *found = NULL;

	for (const struct argp_option *o = l->options; len && o->doc; o++)
		if (o->name && !strncmp(o->name, name, len) && (!found || !o->name[len]))
			found = o;
	if (!found && len && !strncmp(state_dir_option.name, name, len))
		return &state_dir_option;
	return found;
}

static bool needs_value(const struct argp_option *o)
{
	return o->arg && !(o->flags & OPTION_ARG_OPTIONAL);
}

static bool is_given(const struct line *l, const struct argp_option *o)
{
	return l->given >> (o - l->options) & 1;
}

/* VALUE is NULL if none has come yet. */
static void take_option(struct line *l, const struct argp_option *o, const char *value)
{
	l->pending = needs_value(o) && !value ? o : NULL;
	if (o != &state_dir_option)
		l->given |= UINT64_C(1) << (o - l->options);
	else if (value)
		setenv(STATE_DIR_ENV, value, 1);
}

static void take_short_options(struct line *l, const char *keys)
{
	for (; *keys; keys++) {
		const struct argp_option *o = l->options;

		while (o->doc && o->key != *keys)
			o++;
		if (o->doc)
			take_option(l, o, keys[1] ? keys + 1 : NULL);
		if (o->arg)
			return;
	}
}

/* False: the subcommand is unknown, so nothing fits. */
static bool take_word(struct line *l, const char *word)
{
	if (l->pending) {
		take_option(l, l->pending, word);
	} else if (l->is_quoted || word[0] != '-' || !word[1]) {
		if (l->row == l->command && grammar_next_sub(l->command))
			l->row = grammar_find_sub(l->command, word);
		else if (l->nr_operands < WORDS_MAX)
			l->operands[l->nr_operands++] = word;
	} else if (!strcmp(word, "--")) {
		l->is_quoted = true;
	} else if (word[1] == '-') {
		const struct argp_option *o = find_long(l, word + 2);
		const char *equals = strchr(word, '=');

		if (o)
			take_option(l, o, equals ? equals + 1 : NULL);
	} else {
		take_short_options(l, word + 1);
	}
	return l->row;
}

/* ---- the forms of the synopsis ---- */

static void add_operand(struct form *f, char *word)
{
	struct operand operand = { word + (*word == '['), *word == '[', strstr(word, "...") };

	word[strcspn(word, ".]")] = 0;
	if (f->nr_operands < OPERANDS_MAX)
		f->operands[f->nr_operands++] = operand;
}

/* Finds the operands in f->text. False if the options on the line belong to another form. */
static bool form_read(struct form *f, const struct line *l)
{
	bool is_value = false;
	int depth = 0;

	for (const struct argp_option *o = l->options; o->doc; o++)
		if (is_given(l, o) && !synopsis_takes(l->row, f->text, o->name))
			return false;
	for (char *rest = f->text, *word; (word = strsep(&rest, " "));) {
		const char *bare = word + (*word == '[');
		const struct argp_option *o = !strncmp(bare, "--", 2) ? find_long(l, bare + 2) :
									NULL;

		/* A flag without brackets selects its form, and so does a leading option. */
		if (o && !depth && bare == word && (!o->arg || word == f->text) && !is_given(l, o))
			return false;
		for (const char *c = word; *c; c++)
			depth += (*c == '[') - (*c == ']');
		if (!is_value && isalpha((unsigned char)*bare) && !synopsis_is_wildcard(word))
			add_operand(f, word);
		is_value = o && o->arg && !strchr(word, '=');
	}
	return true;
}

/* Returns a bit for each operand that the next word can be. */
static unsigned form_next(const struct form *f, const struct line *l)
{
	unsigned next = 1;

	for (size_t word = 0;; word++) {
		unsigned after = 0;

		for (size_t i = 0; i < f->nr_operands; i++) {
			const struct operand *o = &f->operands[i];

			if (!(next >> i & 1))
				continue;
			next |= (unsigned)o->is_optional << (i + 1);
			if (word < l->nr_operands && (strcmp(o->spec, "PID") != 0 ||
						      isdigit((unsigned char)l->operands[word][0])))
				after |= 2U << i | (unsigned)o->repeats << i;
		}
		if (word == l->nr_operands)
			return next & ((1U << f->nr_operands) - 1);
		next = after;
	}
}

/* Whether a command to run has begun. All further words are its own. */
static bool is_in_command(const struct line *l)
{
	for (unsigned nr = 0;; nr++) {
		struct form f = { 0 };

		if (!synopsis_form(l->row, nr, f.text))
			return false;
		if (form_read(&f, l) && f.nr_operands && l->nr_operands >= f.nr_operands &&
		    !strcmp(f.operands[f.nr_operands - 1].spec, "COMMAND"))
			return true;
	}
}

/* ---- what fits ---- */

static void offer_operand(const struct line *l, const char *spec)
{
	if (strcmp(spec, "NAME") != 0 && strcmp(spec, "RANGE") != 0)
		values_offer_spec(l->typed, l->command, spec);
	else if (l->row != grammar_find_sub(l->command, "create"))
		values_offer_names(l->typed, l->command->name);
}

/* False if the line has all its operands. */
static bool offer_operands(const struct line *l)
{
	bool has_more = false;

	for (unsigned nr = 0;; nr++) {
		struct form f = { 0 };
		unsigned next;

		if (!synopsis_form(l->row, nr, f.text))
			return has_more;
		next = form_read(&f, l) ? form_next(&f, l) : 0;
		/* Hundreds of further pids would hide the nodes. */
		if (next == 3 && !strcmp(f.operands[0].spec, "PID") && !*l->typed.word)
			next = 2;
		for (size_t i = 0; i < f.nr_operands; i++)
			if (next >> i & 1)
				offer_operand(l, f.operands[i].spec);
		has_more |= next != 0;
	}
}

static void offer_options(const struct line *l)
{
	char name[GRAMMAR_TEXT_MAX];

	for (const struct argp_option *o = l->options; o->doc; o++) {
		if (!o->name || o->flags & OPTION_HIDDEN ||
		    (l->row != l->command && !synopsis_takes(l->row, l->row->synopsis, o->name)))
			continue;
		snprintf(name, sizeof(name), "--%s", o->name);
		values_offer(l->typed, name);
	}
	values_offer(l->typed, "--state-dir");
	values_offer(l->typed, "--help");
}

static void offer_value(const struct line *l, const struct argp_option *o)
{
	char name[GRAMMAR_TEXT_MAX];

	if (!o || !o->arg)
		return;
	snprintf(name, sizeof(name), "--%s", o->name);
	values_offer_spec(l->typed, l->command, grammar_values(l->command, name) ?: o->arg);
}

static void offer_subcommands(struct partial typed, const struct grammar_row *command)
{
	FOR_EACH_SUB(sub, command) {
		values_offer(typed, sub->name);
		if (sub->aliases)
			values_offer_spec(typed, NULL, sub->aliases);
	}
}

static void offer(struct line *l)
{
	const char *word = l->typed.word, *equals = strchr(word, '=');
	const bool is_option = *word == '-' && !l->is_quoted;

	if (l->pending) {
		offer_value(l, l->pending);
	} else if (is_option && word[1] == '-' && equals) {
		l->typed.skip = (size_t)(equals + 1 - word);
		offer_value(l, find_long(l, word + 2));
	} else if (!is_option && l->row == l->command && grammar_next_sub(l->command)) {
		offer_subcommands(l->typed, l->command);
	} else if (is_option || (!offer_operands(l) && !l->is_quoted)) {
		offer_options(l);
	}
}

static void complete_command(const struct argp *argp)
{
	struct line l = { .command = grammar_find(command_line[0]), .options = argp->options };
	char **word = command_line + 1;

	for (l.row = l.command; word[1]; word++) {
		if (!take_word(&l, *word))
			return;
		if (is_in_command(&l)) {
			puts(":files");
			return;
		}
	}
	l.typed.word = *word;
	offer(&l);
}

static void offer_commands(struct partial typed)
{
	for (const struct grammar_row *row = grammar; row->kind; row++)
		if (row->kind == ROW_COMMAND)
			values_offer(typed, row->name);
}

int complete(char **words, int (*run)(int argc, char **argv))
{
	const bool is_help = words[1] && !strcmp(words[0], "help");
	const struct grammar_row *command, *sub;
	int at;

	words += is_help;
	if (!words[1]) {
		const struct partial typed = { words[0] };

		offer_commands(typed);
		if (!is_help && *typed.word == '-') {
			values_offer(typed, "--help");
			values_offer(typed, "--version");
		} else if (!is_help) {
			values_offer(typed, "help");
		}
		return 0;
	}
	command = grammar_find(words[0]);
	if (!command || command->kind != ROW_COMMAND)
		return 0;
	if (is_help) {
		if (!words[2])
			offer_subcommands((struct partial){ words[1] }, command);
		return 0;
	}
	sub = grammar_find_own_sub(command, words + 1, &at);
	command_line = words;
	cli_parse_intercept(complete_command);
	if (sub && words[at + 2])
		return run(2, (char *[]){ words[0], words[at + 1], NULL });
	return run(1, (char *[]){ words[0], NULL });
}
