/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/tier/credentials.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/encoding/json.h"
#include "common/escape.h"
#include "common/input.h"

enum { NAMES_SHOWN = 8, COLUMNS_MAX = 32 };

enum field { FIELD_ID, FIELD_SECRET, FIELD_TOKEN, NR_FIELDS };

/* A file of environment variables may also have the SECRET_KEY of some other program. */
enum rank { RANK_NONE, RANK_OTHER, RANK_AWS };

/* A section, a row of a table, or an object. Its texts point into the input. */
struct profile {
	struct text name;
	struct value {
		struct text text;
		enum rank rank;
		bool is_disputed;
	} values[NR_FIELDS];
};

struct profiles {
	struct profile *v;
	size_t nr;
};

/* ---- names of settings ---- */

/* In lower case, without punctuation. The first that fits counts, and * is any beginning. */
static const struct setting {
	const char *name;
	enum field field;
	enum rank rank;
} settings[] = {
	{ "awsaccesskeyid", FIELD_ID, RANK_AWS },
	{ "awssecretaccesskey", FIELD_SECRET, RANK_AWS },
	{ "awssessiontoken", FIELD_TOKEN, RANK_AWS },
	{ "awssecuritytoken", FIELD_TOKEN, RANK_AWS },
	{ "*secretaccesskey", FIELD_SECRET, RANK_OTHER },
	{ "*secretkey", FIELD_SECRET, RANK_OTHER },
	{ "*accesskeyid", FIELD_ID, RANK_OTHER },
	{ "*accesskey", FIELD_ID, RANK_OTHER },
	{ "*sessiontoken", FIELD_TOKEN, RANK_OTHER },
	{ "accesstoken", FIELD_TOKEN, RANK_OTHER }, /* s3cmd */
	{ "keyid", FIELD_ID, RANK_OTHER }, /* Backblaze and Garage */
	{ "*applicationkeyid", FIELD_ID, RANK_OTHER },
	{ "*applicationkey", FIELD_SECRET, RANK_OTHER },
};

static bool fits(struct text name, const char *pattern)
{
	const bool is_suffix = *pattern == '*';
	const char *start = pattern + is_suffix, *p = start + strlen(start);

	for (; name.end > name.p; name.end--) {
		const unsigned char c = (unsigned char)name.end[-1];

		if (isalnum(c) && p == start)
			return is_suffix;
		if (isalnum(c) && tolower(c) != *--p)
			return false;
	}
	return p == start;
}

static const struct setting *setting_called(struct text name)
{
	for (size_t i = 0; i < ARRAY_LEN(settings); i++)
		if (fits(name, settings[i].name))
			return &settings[i];
	return NULL;
}

/* ---- profiles ---- */

static bool are_equal(struct text a, struct text b)
{
	return text_len(a) == text_len(b) && !memcmp(a.p, b.p, text_len(a));
}

/* An empty value counts as none. */
static void profile_set(struct profile *p, struct text name, struct text text)
{
	const struct setting *s = setting_called(name);
	struct value *v = s && text_len(text) ? &p->values[s->field] : NULL;

	if (v && s->rank > v->rank)
		*v = (struct value){ text, s->rank };
	else if (v && s->rank == v->rank)
		v->is_disputed |= !are_equal(v->text, text);
}

static void profiles_add(struct profiles *all, const struct profile *p)
{
	if ((p->values[FIELD_ID].rank || p->values[FIELD_SECRET].rank) &&
	    ARRAY_ADD(all->v, all->nr, *p))
		abort();
}

static void profiles_release(struct profiles *all)
{
	free(all->v);
}

/* ---- pieces of a line ---- */

static bool begins_with(struct text t, const char *characters)
{
	return text_len(t) && *t.p && strchr(characters, *t.p);
}

/* Leaves T at the first of STOPS, or empty. */
static struct text take_until(struct text *t, const char *stops)
{
	const char *start = t->p;

	while (text_len(*t) && !begins_with(*t, stops))
		t->p++;
	return (struct text){ start, t->p };
}

static void skip_all(struct text *t, const char *characters)
{
	while (begins_with(*t, characters))
		t->p++;
}

static void skip_word(struct text *t, const char *word)
{
	if (text_len(*t) > strlen(word) && !strncasecmp(t->p, word, strlen(word)))
		t->p += strlen(word);
}

/* The text in quotes, or up to the first of STOPS. */
static struct text take_value(struct text *t, const char *stops)
{
	const char *close = begins_with(*t, "\"'") ? memchr(t->p + 1, *t->p, text_len(*t) - 1) :
						     NULL;
	struct text value;

	if (!close)
		return take_until(t, stops);
	value = (struct text){ t->p + 1, close };
	t->p = close + 1;
	return value;
}

/* The next line that is neither empty nor a comment. */
static bool take_line(struct text *input, struct text *ret_line)
{
	for (struct text line; text_line(input, &line);) {
		line = input_trim(line);
		if (text_len(line) && !begins_with(line, "#;")) {
			*ret_line = line;
			return true;
		}
	}
	return false;
}

/* ---- settings: AWS's tools, rclone, s3cmd, shells, YAML ---- */

static void read_assignments(struct profile *p, struct text line)
{
	static const char *const keywords[] = { "export ", "declare -x ", "set ", "$env:" };

	while (text_len(line) && !begins_with(line, "#")) {
		const char *start = line.p;
		struct text name, value;
		bool is_command;

		for (size_t i = 0; i < ARRAY_LEN(keywords); i++)
			skip_word(&line, keywords[i]);
		is_command = line.p != start;
		name = take_until(&line, "=:");
		if (!text_len(line))
			return;
		line.p++;
		skip_all(&line, " \t");
		if (begins_with(line, "#") && isblank((unsigned char)line.p[-1]))
			return;
		value = take_value(&line, is_command ? " \t;" : " \t");
		profile_set(p, name, value);
		skip_all(&line, is_command ? " \t;" : " \t");
		if (begins_with(line, ";"))
			return;
	}
}

static void read_settings(struct profiles *all, struct text input)
{
	struct profile p = { .name = input_of("") };

	for (struct text line; take_line(&input, &line);) {
		if (!begins_with(line, "[")) {
			read_assignments(&p, line);
			continue;
		}
		profiles_add(all, &p);
		skip_all(&line, "[ \t");
		skip_word(&line, "profile ");
		p = (struct profile){ .name = input_trim(take_until(&line, "]")) };
	}
	profiles_add(all, &p);
}

/* ---- CSV: the consoles of AWS and others ---- */

/* A doubled quote can only be in a column that is of no use here, so it is left as it is. */
static size_t split_row(struct text line, char separator, struct text ret_cells[COLUMNS_MAX])
{
	size_t nr = 0;

	while (text_len(line) && nr < COLUMNS_MAX) {
		struct text cell = { line.p, line.p };

		for (bool is_quoted = false;
		     cell.end < line.end && (is_quoted || *cell.end != separator); cell.end++)
			is_quoted ^= *cell.end == '"';
		line.p = cell.end + (cell.end < line.end);
		cell = input_trim(cell);
		ret_cells[nr++] = input_trim(take_value(&cell, ""));
	}
	return nr;
}

static bool is_heading(const struct text *cells, size_t nr)
{
	bool has[NR_FIELDS] = { 0 };

	for (size_t i = 0; i < nr; i++) {
		const struct setting *s = setting_called(cells[i]);

		if (s)
			has[s->field] = true;
	}
	return has[FIELD_ID] && has[FIELD_SECRET];
}

/* AWS offers such a file for each new user, under a name much like that of an access key's. */
static bool is_console_login(struct text input)
{
	struct text line, names[COLUMNS_MAX];
	const size_t nr = take_line(&input, &line) ? split_row(line, ',', names) : 0;
	bool has_user = false, has_password = false;

	for (size_t i = 0; i < nr; i++) {
		has_user |= fits(names[i], "username");
		has_password |= fits(names[i], "password");
	}
	return has_user && has_password;
}

/* False: INPUT is no such table. */
static bool read_table(struct profiles *all, struct text input, char separator)
{
	struct text line, names[COLUMNS_MAX], cells[COLUMNS_MAX];
	const size_t nr_names = take_line(&input, &line) ? split_row(line, separator, names) : 0;

	if (!is_heading(names, nr_names))
		return false;
	while (take_line(&input, &line)) {
		const size_t nr = split_row(line, separator, cells);
		struct profile p = { .name = input_of("") };

		for (size_t i = 0; i < nr && i < nr_names; i++) {
			if (fits(names[i], "username"))
				p.name = cells[i];
			profile_set(&p, names[i], cells[i]);
		}
		profiles_add(all, &p);
	}
	return true;
}

/* ---- JSON: aws iam create-access-key, MinIO's console and its client ---- */

/* NOLINTNEXTLINE(misc-no-recursion): Jansson limits the depth */
static void read_json(struct profiles *all, const char *name, json_t *json)
{
	struct profile p = { .name = input_of(name) };
	const char *key;
	json_t *member;
	size_t i;

	json_array_foreach(json, i, member)
		read_json(all, "", member);
	json_object_foreach(json, key, member) {
		if (json_is_string(member))
			profile_set(&p, input_of(key), input_of(json_string_value(member)));
		else
			read_json(all, key, member);
	}
	profiles_add(all, &p);
}

/* ---- the bare values: a line each, or ID:SECRET as s3fs has it ---- */

static void read_bare(struct profiles *all, struct text input)
{
	struct text rest = input, id, secret, more;

	/* A secret may begin like a comment. */
	if (!text_line(&rest, &id) || !input_line(rest, &secret) || begins_with(id, "#")) {
		if (!take_line(&input, &id))
			return;
		if (!take_line(&input, &secret)) {
			secret = id;
			id = take_until(&secret, ":, \t");
			skip_all(&secret, ":, \t");
		}
		if (take_line(&input, &more))
			return;
	}
	id = input_trim(id);
	if (text_len(id) && text_len(secret) && !begins_with(id, "["))
		profiles_add(all, &(struct profile){ input_of(""),
						     { { take_value(&id, ""), RANK_OTHER },
						       { take_value(&secret, ""), RANK_OTHER } } });
}

/* ---- the choice ---- */

static bool refuse(char why[CREDENTIALS_WHY_MAX], const char *text)
{
	snprintf(why, CREDENTIALS_WHY_MAX, "%s", text);
	return false;
}

static void explain_choice(const struct profiles *all, const char *wanted,
			   char why[CREDENTIALS_WHY_MAX])
{
	char names[CREDENTIALS_WHY_MAX / 2] = "";
	size_t nr = 0;

	for (const struct profile *p = all->v; p < all->v + all->nr && nr <= NAMES_SHOWN; p++) {
		const struct text name = nr < NAMES_SHOWN ? p->name : input_of("...");
		const size_t len = strlen(names);

		if (text_len(p->name))
			format_line(names + len, sizeof(names) - len, "%s%.*s", nr++ ? ", " : "",
				    (int)text_len(name), name.p);
	}
	if (!nr && wanted)
		refuse(why, "there are no profiles: leave out --profile");
	else if (!nr)
		refuse(why, "there are several access keys: give a file with only one");
	else if (wanted)
		format_line(why, CREDENTIALS_WHY_MAX,
			    "there is no profile %.64s with an access key: choose from %s", wanted,
			    names);
	else
		format_line(why, CREDENTIALS_WHY_MAX,
			    "there are several profiles (%s): choose one with --profile", names);
}

/* NULL with the reason in WHY. */
static const struct profile *choose(const struct profiles *all, const char *wanted,
				    char why[CREDENTIALS_WHY_MAX])
{
	struct text name = input_trim(input_of(wanted ?: "default"));
	const struct profile *found = NULL;

	if (all->nr == 1 && !wanted)
		return all->v;
	/* rclone's users write a remote as nas: */
	name.end -= text_len(name) && name.end[-1] == ':';
	for (const struct profile *p = all->v; p < all->v + all->nr; p++) {
		if (!are_equal(p->name, name))
			continue;
		if (found) {
			refuse(why, "the profile is there twice: remove the one that is outdated");
			return NULL;
		}
		found = p;
	}
	if (!found)
		explain_choice(all, wanted, why);
	return found;
}

static bool is_expression(struct text t)
{
	return begins_with(t, "`") ||
	       (begins_with(t, "$") && begins_with((struct text){ t.p + 1, t.end }, "({"));
}

static bool take_key(struct tier_access *a, const struct profile *p, char why[CREDENTIALS_WHY_MAX])
{
	const struct value *id = &p->values[FIELD_ID], *secret = &p->values[FIELD_SECRET];

	if (p->values[FIELD_TOKEN].rank >= id->rank && id->rank)
		return refuse(why, "they have a session token, so they expire: give a permanent "
				   "access key");
	if (!id->rank)
		return refuse(why, "there is a secret key, but no access key id: add it");
	if (!secret->rank)
		return refuse(why, "there is an access key id, but no secret key: add it");
	if (id->is_disputed || secret->is_disputed)
		return refuse(why, "there are several access keys: give a file with only one");
	if (is_expression(id->text) || is_expression(secret->text))
		return refuse(why, "a value is a shell expression, which CFS does not evaluate: "
				   "give the key itself");
	if (text_len(id->text) >= sizeof(a->key_id) || text_len(secret->text) >= sizeof(a->secret))
		return refuse(why, "the access key id and the secret key have at most 255 "
				   "characters each");
	*(char *)mempcpy(a->key_id, id->text.p, text_len(id->text)) = '\0';
	*(char *)mempcpy(a->secret, secret->text.p, text_len(secret->text)) = '\0';
	return true;
}

/* Windows PowerShell writes UTF-16. Keys are ASCII, so the other characters do not matter. */
static char *narrow_utf16(struct text input)
{
	const size_t nr = text_len(input) / 2;
	char *narrow;

	if (!nr || memcmp(input.p, "\xff\xfe", 2) != 0)
		return NULL;
	narrow = calloc(nr, 1);
	if (!narrow)
		abort();
	for (size_t i = 1; i < nr; i++)
		narrow[i - 1] = (char)(input.p[2 * i + 1] ? '?' : input.p[2 * i]);
	return narrow;
}

bool credentials_parse(struct tier_access *a, struct text input, const char *profile,
		       char ret_why[CREDENTIALS_WHY_MAX])
{
	__attribute__((cleanup(profiles_release))) struct profiles all = { 0 };
	_cleanup_free_ char *narrow = narrow_utf16(input);
	const struct text text = input_trim(narrow ? input_of(narrow) : input);
	json_auto_t *json = json_loadb(text.p, text_len(text), 0, NULL);
	const struct profile *p;

	if (memchr(text.p, 0, text_len(text)))
		return refuse(ret_why, "they are not text: give a text file");
	if (memmem(text.p, text_len(text), "RCLONE_ENCRYPT_V", strlen("RCLONE_ENCRYPT_V")))
		return refuse(ret_why, "rclone has encrypted them: give the output of rclone "
				       "config show");
	if (json) {
		read_json(&all, "", json);
	} else if (begins_with(text, "{")) {
		return refuse(ret_why, "their JSON is invalid or incomplete: give the whole file");
	} else if (!read_table(&all, text, ',') && !read_table(&all, text, ';') &&
		   !read_table(&all, text, '\t')) {
		read_settings(&all, text);
		if (!all.nr && !is_console_login(text))
			read_bare(&all, text);
	}
	if (!all.nr && is_console_login(text))
		return refuse(ret_why, "this is a login for the web console, with no access key: "
				       "create an access key for the user, and give that file");
	if (!all.nr)
		return refuse(ret_why, "there is no access key: give two lines, the access key id "
				       "and the secret key, or a file that cfs-tier(1) lists");
	p = choose(&all, profile, ret_why);
	return p && take_key(a, p, ret_why);
}
