/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/notifications.h"

#include <stdio.h>
#include <string.h>

json_t *notify_document(const struct config *c, enum notify_document which)
{
	const char *text = c->notify[which].text;

	return (text ? json_loads(text, 0, NULL) : NULL) ?: json_object();
}

/* The path, the query and the user of a URL can each be a secret. */
static json_t *public_address(const json_t *target)
{
	const char *address = field_text(target, "address"), *host = strstr(address, "://");
	const char *start = host ? host + 3 : address, *end = start + strcspn(start, "/?#");
	const char *at = memrchr(start, '@', (size_t)(end - start));

	if (field_is(target, "kind", "mail"))
		return json_string(address);
	host = at ? at + 1 : start;
	return json_sprintf("%.*s%.*s%s", (int)(start - address), address, (int)(end - host), host,
			    strlen(end) > 1 ? "/..." : "");
}

json_t *notifications_describe(const struct config *c)
{
	json_auto_t *targets = notify_document(c, NOTIFY_TARGETS);
	json_auto_t *ledger = notify_document(c, NOTIFY_LEDGER);
	json_t *rows = json_array(), *target, *message;
	const char *name;
	size_t i;

	json_object_foreach(targets, name, target) {
		const json_t *turn = json_object_get(json_object_get(ledger, "turns"), name);
		json_t *error = json_object_get(turn, "error");
		json_int_t nr_waiting = 0;

		json_array_foreach(json_object_get(ledger, "outbox"), i, message)
			nr_waiting += json_object_get(json_object_get(message, "to"), name) != NULL;
		json_array_append_new(rows, json_pack("{ss sO so sO? sO? ss sO? sI}", "name", name,
						      "kind", json_object_get(target, "kind"),
						      "address", public_address(target), "from",
						      json_object_get(target, "from"), "every",
						      json_object_get(target, "every"), "state",
						      error ? "failing" : "ok", "error", error,
						      "waiting", nr_waiting));
	}
	return rows;
}

/* Every user sees the status, and an error can quote a mail address. */
void notifications_print_problems(const struct config *c)
{
	json_auto_t *rows = notifications_describe(c);
	const json_t *row;
	size_t i;

	json_array_foreach(rows, i, row)
		if (field_is(row, "state", "failing"))
			printf("\nNOTIFICATIONS: the target %s does not take messages. For the "
			       "cause, "
			       "run cfs notify list as root.\n",
			       field_text(row, "name"));
}
