/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/pid_output.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define BLANKS " \t"

static bool is_in_name(char c)
{
	return isalnum((unsigned char)c) || c == '_';
}

static size_t name_len(const char *p)
{
	size_t n = 0;

	while (is_in_name(p[n]))
		n++;
	return n;
}

static bool starts_with(const char *p, const char *prefix)
{
	return !strncmp(p, prefix, strlen(prefix));
}

static bool is_word(const char *p, const char *word)
{
	return starts_with(p, word) && !is_in_name(p[strlen(word)]);
}

static bool is_pid_variable(const struct pid_output *o, const char *name)
{
	for (size_t i = 0; i < o->nr_variables; i++)
		if (is_word(name, o->variables[i]))
			return true;
	return is_word(name, "BASHPID");
}

/* Does the text from P to END expand to such a pid? */
static bool has_pid(const struct pid_output *o, const char *p, const char *end)
{
	for (; p < end; p++)
		if (*p == '$' && (p[1] == '!' || starts_with(p, "${!}") ||
				  is_pid_variable(o, p + 1 + (p[1] == '{'))))
			return true;
	return false;
}

/* The first of STOPS from P on that is outside quotes and brackets, or the end of the line. */
static const char *find_unquoted(const char *p, const char *stops)
{
	unsigned depth = 0;

	for (char quote = 0; *p; p++) {
		if (*p == '\\' && p[1])
			p++;
		else if (quote)
			quote = (char)(*p == quote ? 0 : quote);
		else if (*p == '"' || *p == '\'')
			quote = *p;
		else if (!depth && strchr(stops, *p))
			break;
		else if (*p == '(')
			depth++;
		else if (*p == ')' && depth)
			depth--;
	}
	return p;
}

/* The & of a redirection ends no command. */
static const char *command_end(const char *p)
{
	const char *end = find_unquoted(p, ";&|");

	while (*end == '&' && ((end > p && end[-1] == '>') || end[1] == '>'))
		end = find_unquoted(end + 1, ";&|");
	return end;
}

/* Is a variable assigned a pid at NAME, as in `p=$!`, `all+=($p)` or `for p in $all`? */
static bool is_assigned_pid(const struct pid_output *o, const char *name)
{
	const char *p = name + name_len(name);

	if (starts_with(p, " in "))
		return has_pid(o, p, command_end(p));
	if (*p == '[' && strchr(p, ']'))
		p = strchr(p, ']') + 1;
	p += *p == '+';
	if (*p++ != '=')
		return false;
	/* What a command says about a process is not its pid. */
	if (starts_with(p + (*p == '"'), "$(") || p[*p == '"'] == '`')
		return strstr(p, "echo $!") || strstr(p, "jobs -p");
	return has_pid(o, p, find_unquoted(p, BLANKS ";&|)"));
}

void pid_output_learn(struct pid_output *o, const char *line)
{
	for (const char *p = line; *p && o->nr_variables < PID_VARIABLES_MAX;) {
		const size_t n = name_len(p);

		if (n && n < PID_VARIABLE_LEN && (p == line || strchr(BLANKS ";&|(", p[-1])) &&
		    is_assigned_pid(o, p) && !is_pid_variable(o, p))
			memcpy(o->variables[o->nr_variables++], p, n);
		p += n ?: 1;
	}
}

static bool is_for_nobody_else(const char *target)
{
	static const char *const names[] = { "&1",	  "&2",		 "&-",
					     "/dev/null", "/dev/stderr", "/dev/tty" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (starts_with(target, names[i]))
			return true;
	return false;
}

/* Does the standard output of the command from START to END go to a file or a pipe? */
static bool is_redirected(const char *start, const char *end)
{
	for (const char *p = start; (p = find_unquoted(p, ">")) < end; p += strspn(p, ">"))
		if (!(p - start >= 2 && p[-1] == '2' && strchr(BLANKS, p[-2])) &&
		    !is_for_nobody_else(p + strspn(p, ">" BLANKS)))
			return true;
	return end[0] == '|' && end[1] != '|';
}

static const char *find_word(const char *start, const char *end, const char *word)
{
	for (const char *p = start; p < end; p++)
		if ((p == start || !is_in_name(p[-1])) && is_word(p, word))
			return p;
	return NULL;
}

/* The name of a file, as in `>/proc/$!/oom_score_adj`, is no output. */
static bool has_pid_argument(const struct pid_output *o, const char *p, const char *end)
{
	while (p < end) {
		const char *redirection = find_unquoted(p, ">");

		if (has_pid(o, p, MIN(redirection, end)))
			return true;
		p = find_unquoted(redirection + strspn(redirection, ">" BLANKS), BLANKS);
	}
	return false;
}

static bool prints_pid(const struct pid_output *o, const char *start, const char *end)
{
	const char *jobs = find_word(start, end, "jobs");
	const char *from = find_word(start, end, "echo")	   ?:
				   find_word(start, end, "printf") ?:
								     find_word(start, end, "print");

	if (!from && (find_word(start, end, "cat") || find_word(start, end, "tee")))
		from = strstr(start, "<<<");
	return (from && has_pid_argument(o, from, end)) || (jobs && starts_with(jobs, "jobs -p"));
}

static void note_here_document(struct pid_output *o, const char *start, const char *end)
{
	const char *p = find_unquoted(start, "<");

	if (p >= end || p[1] != '<')
		return;
	/* There is no name after <<<, nor after the quote that prevents expansion. */
	p += 2 + strspn(p + 2, "-" BLANKS);
	snprintf(o->here_end, sizeof(o->here_end), "%.*s", (int)name_len(p), p);
}

/* Returns whether COMMAND ends a compound command that has printed a pid. */
static bool follow_nesting(struct pid_output *o, const char *command, const char *end)
{
	const bool has_printed = o->depth && o->printed_depth == o->depth;

	if (*command == '}' || is_word(command, "done") || is_word(command, "fi")) {
		o->depth -= o->depth > 0;
		o->printed_depth = MIN(o->printed_depth, o->depth);
		return has_printed;
	}
	o->depth += is_word(command, "do");
	o->depth += find_word(command, end, "if") != NULL;
	for (const char *p = command; p < end; p++)
		o->depth += *p == '{' && (p == command || p[-1] != '$') && strchr(BLANKS, p[1]);
	return false;
}

static bool command_leaks(struct pid_output *o, const char *start, const char *end)
{
	const bool prints = follow_nesting(o, start, end) || prints_pid(o, start, end);

	if (is_redirected(start, end) || find_word(start, end, "tee")) {
		note_here_document(o, start, end);
		return prints;
	}
	if (prints && !memchr(start, '>', (size_t)(end - start)))
		o->printed_depth = o->depth;
	return false;
}

bool pid_output_escapes(struct pid_output *o, const char *line)
{
	bool escapes = false;

	line += strspn(line, "(" BLANKS);
	if (*o->here_end && strcmp(line, o->here_end) != 0)
		return has_pid(o, line, line + strlen(line));
	*o->here_end = 0;
	while (*line && *line != '#') {
		const char *end = command_end(line);

		escapes |= command_leaks(o, line, end);
		line = end + strspn(end, ";&|(" BLANKS);
	}
	return escapes;
}
