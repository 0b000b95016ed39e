/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/target.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/escape.h"
#include "common/input.h"

enum { NAME_MAX_LEN = 63, MAIL_MAX = 900, HEARTBEAT_DEFAULT_S = 60 };

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

const char *target_name_fault(const char *name)
{
	if (!isalnum((unsigned char)*name) || strlen(name) > NAME_MAX_LEN ||
	    name[strspn(name, LETTERS_AND_DIGITS "._-")])
		return "a target's name has up to 63 letters, digits and ._-, and begins with a "
		       "letter or digit";
	return NULL;
}

/* Some mail programs take an address that begins with | or / for a command or a file. */
const char *target_mail_fault(const char *addresses)
{
	const char *p = addresses;

	if (strlen(addresses) > MAIL_MAX)
		return "the mail addresses are longer than 900 characters; use a mailing list";
	do {
		const size_t len = strspn(p, LETTERS_AND_DIGITS "@._+-='");

		if (!len || !(isalnum((unsigned char)*p) || *p == '_') || p[len - 1] == '@' ||
		    (p[len] && p[len] != ','))
			return "give plain mail addresses such as admin@example.org, separated by "
			       "commas";
		p += len;
	} while (*p++);
	return NULL;
}

static bool is_one_word(const char *text)
{
	while (*text > ' ' && *text < 0x7f)
		text++;
	return !*text;
}

const char *target_url_fault(const char *url)
{
	const char *host = !strncasecmp(url, "https://", 8) ? url + 8 :
			   !strncasecmp(url, "http://", 7)  ? url + 7 :
							      NULL;

	if (!host || strchr("/?#:", *host))
		return "give a URL that begins with https:// or http:// and a host";
	if (!is_one_word(url))
		return "the URL has a blank or a special character; write it with %, as in %20";
	return strlen(url) >= TARGET_TEXT_MAX ? "the URL is longer than 2047 characters" : NULL;
}

/* Reads one line of PATH, or of standard input for "-". False after saying why. */
static bool read_line(const char *path, const char *what, char ret_line[TARGET_TEXT_MAX])
{
	const bool is_stdin = !strcmp(path, "-");
	FILE *in = is_stdin ? stdin : fopen(path, "re");
	char line[TARGET_TEXT_MAX + 2] = "";
	struct text text;

	if (!in) {
		/* PATH may be the token itself, by mistake. */
		print_error("cfs notify: cannot read the file that --token-file names: %s\n",
			    strerror(errno));
		return false;
	}
	if (is_stdin && isatty(STDIN_FILENO))
		fprintf(stderr, "Type the %s: ", what);
	if (!fgets(line, sizeof(line), in))
		*line = '\0';
	if (!is_stdin)
		fclose(in);
	text = input_trim(input_of(line));
	if (!text_len(text) || strlen(line) >= TARGET_TEXT_MAX) {
		print_error(
			"cfs notify: %s must have the %s as a line of less than %d characters\n",
			is_stdin ? "standard input" : path, what, TARGET_TEXT_MAX);
		return false;
	}
	snprintf(ret_line, TARGET_TEXT_MAX, "%.*s", (int)text_len(text), text.p);
	return true;
}

bool target_is_kind(const char *word)
{
	static const char *const kinds[] = { "mail",  "ntfy",	 "gotify",
					     "slack", "webhook", "heartbeat" };

	for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
		if (!strcmp(kinds[i], word))
			return true;
	return false;
}

const char *target_options_fault(const struct target_input *in)
{
	const bool is_mail = !strcmp(in->kind, "mail");

	if (!target_is_kind(in->kind))
		return "the kind of a target is mail, ntfy, gotify, slack, webhook or heartbeat";
	if (in->every_s && strcmp(in->kind, "heartbeat") != 0)
		return "--every is only for a heartbeat";
	if (is_mail && in->token_file)
		return "mail has no token; put the password into the mail program's configuration";
	if (in->from && !is_mail)
		return "--from is only for mail";
	if (in->from && (target_mail_fault(in->from) || strchr(in->from, ',')))
		return "--from takes one plain mail address, such as cfs@example.org";
	return NULL;
}

static const char *values_fault(const char *kind, const char *address, const char *token)
{
	const char *fault = (strcmp(kind, "mail") ? target_url_fault : target_mail_fault)(address);

	if (!fault && !strcmp(kind, "ntfy") && !strchr(address + strlen("https://"), '/'))
		return "the URL lacks the topic, as in https://ntfy.example.org/TOPIC";
	if (!fault && !is_one_word(token))
		return "the token must be one word of ASCII characters";
	if (!fault && !strcmp(kind, "gotify") && !*token && !strstr(address, "token="))
		return "Gotify needs the token of an application; give it with --token-file";
	return fault;
}

/* Drops the blanks behind the commas of a list of mailboxes, and the slashes behind a topic. */
static void tidy(const char *kind, char *address)
{
	if (!strcmp(kind, "ntfy"))
		input_trim_slashes(address);
	for (char *comma; !strcmp(kind, "mail") && (comma = strstr(address, ", "));)
		memmove(comma + 1, comma + 2, strlen(comma + 2) + 1);
}

json_t *target_read(const struct target_input *in)
{
	const bool is_mail = !strcmp(in->kind, "mail");
	char address[TARGET_TEXT_MAX + 1], token[TARGET_TEXT_MAX] = "";
	const char *fault;
	json_t *target;

	if (in->address && strcmp(in->address, "-") != 0)
		snprintf(address, sizeof(address), "%s", in->address);
	else if (!read_line("-", is_mail ? "mail address" : "URL", address))
		return NULL;
	if (in->token_file && !read_line(in->token_file, "token", token))
		return NULL;
	tidy(in->kind, address);
	fault = values_fault(in->kind, address, token);
	if (fault) {
		print_error("cfs notify: %s\n", fault);
		return NULL;
	}
	target = json_pack("{ss ss ss}", "kind", in->kind, "address", address, "token", token);
	if (in->from)
		json_object_set_new(target, "from", json_string(in->from));
	if (!strcmp(in->kind, "heartbeat"))
		json_object_set_new(target, "every",
				    json_integer(in->every_s ?: HEARTBEAT_DEFAULT_S));
	return target;
}
