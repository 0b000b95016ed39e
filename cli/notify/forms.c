/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/forms.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/notify/message.h"
#include "common/cleanup.h"
#include "common/encoding/utf8.h"

/* RFC 2047 allows 75 characters for an encoded word, and 76 for its line. */
enum { WORD_BYTES = 39, HEADER_SIZE = 12 * MESSAGE_TITLE_MAX };

/* A reader would decode text that looks like an encoded word, so that is encoded too. */
static bool is_plain(const char *text)
{
	for (const unsigned char *p = (const unsigned char *)text; *p; p++)
		if (*p < ' ' || *p > '~')
			return false;
	return !strstr(text, "=?");
}

/* TITLE as the value of a header. GAP separates the encoded words. Returns BUF or TITLE. */
static const char *encode_header(const char *title, const char *gap, char buf[HEADER_SIZE])
{
	size_t left = strnlen(title, 4 * (size_t)MESSAGE_TITLE_MAX);
	char *end = buf;

	if (is_plain(title))
		return title;
	while (left) {
		size_t len = 0;

		while (len < left && len + utf8_next(title + len, left - len).len <= WORD_BYTES)
			len += utf8_next(title + len, left - len).len;
		end = stpcpy(stpcpy(end, end == buf ? "" : gap), "=?UTF-8?B?");
		end += EVP_EncodeBlock((unsigned char *)end, (const unsigned char *)title,
				       (int)len);
		end = stpcpy(end, "?=");
		title += len;
		left -= len;
	}
	return buf;
}

json_t *form_mail(const json_t *target, const json_t *message)
{
	const time_t when = (time_t)field_integer(message, "time");
	const char *from = field_text(target, "from");
	char subject[HEADER_SIZE], date[64];
	struct tm tm;

	strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&when, &tm));
	return json_sprintf("%s%s%sTo: %s\nSubject: %s\nDate: %s\n"
			    "Message-ID: <%s@cfs.invalid>\nAuto-Submitted: auto-generated\n"
			    "MIME-Version: 1.0\nContent-Type: text/plain; charset=UTF-8\n"
			    "Content-Transfer-Encoding: 8bit\n\n%s",
			    *from ? "From: " : "", from, *from ? "\n" : "",
			    field_text(target, "address"),
			    encode_header(field_text(message, "title"), "\n ", subject), date,
			    field_text(message, "id"), field_text(message, "text"));
}

static void add_header(json_t *request, const char *name, const char *value)
{
	json_auto_t *line = json_sprintf("%s: %s", name, value);

	field_append(request, "headers", line);
}

/* Takes BODY. */
static void set_json_body(json_t *request, json_t *body)
{
	_cleanup_free_ char *text = json_dumps(body, JSON_COMPACT);

	add_header(request, "Content-Type", "application/json");
	json_object_set_new(request, "body", json_string(text));
	json_decref(body);
}

/* From 0 for good news to 2. */
static int urgency_of(const json_t *message)
{
	if (field_is(message, "state", "down"))
		return 2;
	return field_is(message, "state", "degraded") || field_is(message, "state", "warning");
}

static void form_ntfy(json_t *request, const json_t *message)
{
	static const char *const priorities[] = { "default", "high", "max" };
	static const char *const tags[] = { "white_check_mark", "warning", "rotating_light" };
	char title[HEADER_SIZE];

	add_header(request, "Content-Type", "text/plain; charset=utf-8");
	add_header(request, "Title", encode_header(field_text(message, "title"), " ", title));
	add_header(request, "Priority", priorities[urgency_of(message)]);
	add_header(request, "Tags", tags[urgency_of(message)]);
	json_object_set(request, "body", json_object_get(message, "text"));
}

/* People give the address of the server, or the whole one that its manual shows. */
static void form_gotify(json_t *request, const json_t *message)
{
	static const int priorities[] = { 4, 7, 10 };
	const char *url = field_text(request, "url"), *query = url + strcspn(url, "?");
	const size_t suffix = strlen("/message");
	size_t len = (size_t)(query - url);

	while (len && url[len - 1] == '/')
		len--;
	if (len > suffix && !strncmp(url + len - suffix, "/message", suffix) &&
	    url[len - suffix - 1] != '/')
		len -= suffix;
	json_object_set_new(request, "url", json_sprintf("%.*s/message%s", (int)len, url, query));
	set_json_body(request, json_pack("{ss ss si}", "title", field_text(message, "title"),
					 "message", field_text(message, "text"), "priority",
					 priorities[urgency_of(message)]));
}

/* Slack reads <...> as a link or a mention. */
static void print_for_slack(FILE *out, const char *text)
{
	for (; *text; text++)
		if (strchr("&<>", *text))
			fputs(*text == '&' ? "&amp;" : *text == '<' ? "&lt;" : "&gt;", out);
		else
			fputc(*text == '`' ? '\'' : *text, out);
}

/* In a block of code, neither Slack nor Mattermost acts on @channel or on markup. */
static void form_slack(json_t *request, const json_t *message)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return;
	fputs("```\n", out);
	print_for_slack(out, field_text(message, "title"));
	fputs("\n\n", out);
	print_for_slack(out, field_text(message, "text"));
	fputs("```", out);
	fclose(out);
	set_json_body(request, json_pack("{ss}", "text", text));
}

json_t *form_request(const json_t *target, const json_t *message)
{
	json_t *request = json_pack("{ss s[]}", "url", field_text(target, "address"), "headers");
	const char *token = field_text(target, "token");

	if (*token && field_is(target, "kind", "gotify")) {
		add_header(request, "X-Gotify-Key", token);
	} else if (*token) {
		json_auto_t *value = json_sprintf("Bearer %s", token);

		add_header(request, "Authorization", json_string_value(value));
	}
	if (field_is(target, "kind", "ntfy"))
		form_ntfy(request, message);
	else if (field_is(target, "kind", "gotify"))
		form_gotify(request, message);
	else if (field_is(target, "kind", "slack"))
		form_slack(request, message);
	else if (field_is(target, "kind", "webhook"))
		set_json_body(request, json_incref((json_t *)message));
	return request;
}
