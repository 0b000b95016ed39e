/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads and writes unit files: the syntax of systemd.syntax(7), and the keys of unit.def. */
#include <stdlib.h>

#include "common/cleanup.h"
#include "common/input.h"
#include "migrate/declared/unit_internal.h"

enum { MISTAKES_MAX = 50 }; /* a hardened unit has up to 40 lines of sandbox */

struct parser {
	struct unit *unit;
	struct unit_error *error;
	unit_report report;
	void *ctx;
	unsigned nr_mistakes;
	char section[16];
	unsigned line; /* where the setting begins */
};

/* ---- reading ---- */

#define FAIL(p, ...) unit_fail((p)->unit, UNIT_KEYS, (p)->error, __VA_ARGS__)

/* systemd would replace any other letter after a percent sign, so no guess is safe. */
static bool undouble_percents(char *value)
{
	char *to = value;

	for (; *value; value++) {
		if (*value == '%' && *++value != '%')
			return false;
		*to++ = *value;
	}
	*to = 0;
	return true;
}

/* No job starts before its node has the network and the files. */
static bool is_target(const char *name)
{
	return job_names_have("network.target network-online.target local-fs.target "
			      "remote-fs.target nss-lookup.target",
			      name);
}

static bool set_words(struct unit *u, enum unit_key key, const char *text, struct unit_error *error)
{
	const enum unit_type type = unit_keys[key].type;
	_cleanup_free_ char *value = strdup(text);
	struct wire_writer words = { 0 };
	const char *problem;
	bool is_good = true;

	if (!value)
		return unit_fail(u, key, error, "out of memory");
	for (char *comma; unit_takes_commas(key) && (comma = strchr(value, ','));)
		*comma = ' ';
	if (type == TYPE_COMMAND && unit_text(u, key))
		return unit_fail(u, key, error,
				 "a job has one command: make the earlier ones ExecStartPre");
	if (type == TYPE_COMMAND && strchr("@-:+!", *value))
		return unit_fail(u, key, error, "the prefix %c is not supported: leave it out",
				 *value);
	problem = words_split(value, &words);
	if (problem || words.err)
		is_good = unit_fail(u, key, error, "%s", problem ?: "out of memory");
	else
		WORDS_FOREACH(word, &words)
	is_good = is_good &&
		  ((key == UNIT_AFTER && is_target(word)) || unit_set(u, key, word, error));
	wire_writer_release(&words);
	return is_good;
}

bool unit_set_line(struct unit *u, enum unit_key key, const char *value, struct unit_error *error)
{
	char text[24];

	value = unit_line_value(key, value, text);
	if (!*value) {
		u->values[key].len = 0;
		return true;
	}
	if (unit_is_list(key) && !unit_type_has_lines(unit_keys[key].type))
		return set_words(u, key, value, error);
	return unit_set(u, key, value, error);
}

static bool set_key(struct parser *p, enum unit_key key, char *value)
{
	p->unit->lines[key] = p->line;
	if (unit_keys[key].type <= TYPE_PATH && !undouble_percents(value))
		return unit_fail(p->unit, key, p->error,
				 "specifiers are not supported: write the value, or %%%% for a "
				 "percent sign");
	return unit_set_line(p->unit, key, value, p->error);
}

/* Not input_trim(): a byte order mark at the start of a value is the user's text. */
static char *trim(char *text)
{
	static const char blanks[] = " \t\n\v\f\r";

	text += strspn(text, blanks);
	for (size_t len = strlen(text); len && strchr(blanks, text[len - 1]); len--)
		text[len - 1] = 0;
	return text;
}

static bool take_setting(struct parser *p, char *line)
{
	char *value = strchr(line, '=');
	enum unit_key similar;
	const char *name;

	if (!value)
		return FAIL(p, "this is neither [SECTION] nor KEY=VALUE: begin a comment with #");
	*value++ = 0;
	name = trim(line);
	value = trim(value);
	if (!*p->section)
		return FAIL(p, "%.60s stands before the first section: begin with [Service]", name);
	if (unit_line_is_harmless(p->section, name, value))
		return true;
	if (!strcmp(p->section, "Service") && !strcmp(name, "TimeoutSec"))
		return set_key(p, UNIT_START_TIMEOUT, value) &&
		       set_key(p, UNIT_STOP_TIMEOUT, value);
	for (enum unit_key key = 0; key < UNIT_KEYS; key++)
		if (!strcmp(name, unit_keys[key].name) &&
		    !strcmp(p->section, unit_keys[key].section))
			return set_key(p, key, value);
	similar = unit_key_called(input_of(name));
	if (similar < UNIT_KEYS && !unit_line_remedy(name))
		return FAIL(p, "[%s] has no key %s: write %s in [%s]", p->section, name,
			    unit_keys[similar].name, unit_keys[similar].section);
	return FAIL(p, "%.60s=%.40s is not supported in [%s]: %s", name, value, p->section,
		    unit_line_remedy(name) ?:
			    "remove this line if the job can do without it; see cfs-job(5)");
}

static bool take_section(struct parser *p, const char *line)
{
	const size_t len = strlen(line) - 2;

	*p->section = 0;
	if (line[len + 1] == ']')
		strncat(p->section, line + 1,
			len < sizeof(p->section) ? len : sizeof(p->section) - 1);
	if (job_names_have("Unit Service Timer VM Container Cluster Install", p->section) ||
	    !strncmp(p->section, "X-", 2))
		return true;
	/* Its keys are skipped, as those of an extension are. */
	strcpy(p->section, "X-");
	return FAIL(p,
		    "%.60s is no section: give [Unit], [Service], [Timer], [VM], [Container] or "
		    "[Cluster]",
		    line);
}

static bool take_line(struct parser *p, struct wire_writer *joined)
{
	char *line;

	if (text_put(joined, "", 1))
		return FAIL(p, "out of memory");
	line = trim((char *)joined->buf);
	joined->len = 0;
	if (*line == '[' && line[1])
		return take_section(p, line);
	return !*line || take_setting(p, line);
}

/* The last of an even number of backslashes is itself escaped. */
static bool is_continued(struct text line)
{
	const char *p = line.end;

	while (p > line.p && p[-1] == '\\')
		p--;
	return (line.end - p) % 2;
}

static void report_line(struct parser *p)
{
	p->error->line = p->line;
	p->report(p->ctx, p->error);
	p->nr_mistakes++;
}

/* False: the rest is not worth reading. */
static bool take_lines(struct parser *p, struct text text, struct wire_writer *joined)
{
	struct text line;

	for (unsigned number = 1; text_line(&text, &line); number++) {
		bool goes_on;

		p->line = joined->len ? p->line : number;
		if (memchr(line.p, 0, text_len(line)))
			return FAIL(p, "the line has a NUL byte, so this is no unit file");
		if (p->nr_mistakes == MISTAKES_MAX)
			return FAIL(p, "too many mistakes: the rest is not checked");
		line = input_trim(line);
		if (text_len(line) && (*line.p == '#' || *line.p == ';'))
			continue;
		goes_on = is_continued(line);
		text_put(joined, line.p, text_len(line) - goes_on);
		if (goes_on && text_put(joined, " ", 1))
			return FAIL(p, "out of memory");
		if (!goes_on && !take_line(p, joined))
			report_line(p);
	}
	return take_line(p, joined);
}

bool unit_parse_lines(struct unit *u, struct text text, unit_report report, void *ctx)
{
	struct unit_error error;
	struct parser p = { u, &error, report, ctx };
	struct wire_writer joined = { 0 };

	if (!take_lines(&p, input_skip_bom(text), &joined))
		report_line(&p);
	wire_writer_release(&joined);
	return !p.nr_mistakes;
}

bool unit_parse_all(struct unit *u, struct text text, unit_report report, void *ctx)
{
	return unit_parse_lines(u, text, report, ctx) && unit_check_all(u, report, ctx);
}

bool unit_parse(struct unit *u, struct text text, struct unit_error *error)
{
	*error->text = 0;
	return unit_parse_all(u, text, unit_keep_first, error);
}

bool unit_parse_job(struct unit *u, const struct config_job *job, struct unit_error *error)
{
	struct unit_error ignored;

	return unit_parse(u, text_of(job->def->unit.p, job->def->unit.len), error ?: &ignored);
}

/* ---- writing ---- */

static void put_line(struct wire_writer *w, const struct unit_key_info *key,
		     struct wire_writer *value)
{
	text_printf(w, "%s=", key->name);
	for (size_t i = 0; i < value->len; i++)
		text_put(w,
			 key->type <= TYPE_PATH && value->buf[i] == '%' ? "%%" :
									  (char *)value->buf + i,
			 key->type <= TYPE_PATH && value->buf[i] == '%' ? 2 : 1);
	text_put(w, "\n", 1);
	w->err = w->err ?: value->err;
	value->len = 0;
}

static void put_key(struct wire_writer *w, const struct unit *u, enum unit_key key)
{
	const struct unit_key_info *info = &unit_keys[key];
	struct wire_writer value = { 0 };

	WORDS_FOREACH(word, &u->values[key])
	{
		if (value.len)
			text_put(&value, " ", 1);
		/* Quotes keep the first byte from being a prefix. */
		else if (info->type == TYPE_COMMAND && strchr("@-:+!", *word))
			text_put(&value, "\"\"", 2);
		if (unit_is_list(key) && !unit_type_has_lines(info->type))
			words_quote(&value, word);
		else
			text_put(&value, word, strlen(word));
		if (info->type == TYPE_VARIABLES || unit_type_has_lines(info->type))
			put_line(w, info, &value);
	}
	if (value.len)
		put_line(w, info, &value);
	wire_writer_release(&value);
}

void unit_format(const struct unit *u, struct wire_writer *w)
{
	const char *section = "";

	for (enum unit_key key = 0; key < UNIT_KEYS; key++) {
		if (!unit_text(u, key))
			continue;
		if (strcmp(section, unit_keys[key].section) != 0)
			text_printf(w, "%s[%s]\n", *section ? "\n" : "", unit_keys[key].section);
		section = unit_keys[key].section;
		put_key(w, u, key);
	}
}
