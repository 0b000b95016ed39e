/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/events/event.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "common/escape.h"
#include "common/nsec.h"
#include "wire/text.h"

#define LAST_KEY "reason"

static const struct {
	const char *name;
	bool has_hooks;
} kinds[] = {
#define EVENT(id, name, has_hooks) { name, has_hooks },
#include "cluster/events/events.def"
#undef EVENT
};

const char *event_kind_name(enum event_kind kind)
{
	return kinds[kind].name;
}

static enum event_kind find_kind(struct text name)
{
	enum event_kind kind = 0;

	while (kind < EVENT_KINDS && !text_is(name, kinds[kind].name))
		kind++;
	return kind;
}

enum event_kind event_kind_of(const struct event *e)
{
	return find_kind(text_of(e->text, strcspn(e->text, " ")));
}

bool event_has_hooks(const char *name)
{
	const enum event_kind kind = find_kind(text_of(name, strlen(name)));

	return kind < EVENT_KINDS && kinds[kind].has_hooks;
}

void event_begin(struct event_draft *d, enum event_kind kind)
{
	d->kind = kind;
	d->is_restricted = false;
	d->keeper = 0;
	d->event = (struct event){
		.time_us = nsec_now() / 1000,
		.public_len = (uint16_t)snprintf(d->text, sizeof(d->text), "%s", kinds[kind].name),
		.text = d->text,
	};
}

void event_add(struct event_draft *d, const char *key, const char *value)
{
	unsigned flags = strcmp(key, LAST_KEY) != 0 ? ESCAPE_WORD : ESCAPE_BACKSLASH;
	size_t len = strlen(d->text);

	if (len + strlen(key) + sizeof(" =") > sizeof(d->text))
		return;
	len += (size_t)snprintf(d->text + len, sizeof(d->text) - len, " %s=", key);
	len += escape(value, strlen(value), flags, d->text + len, sizeof(d->text) - len);
	if (!d->is_restricted)
		d->event.public_len = (uint16_t)len;
}

void event_add_number(struct event_draft *d, const char *key, uint64_t value)
{
	char digits[24];

	snprintf(digits, sizeof(digits), "%" PRIu64, value);
	event_add(d, key, digits);
}

void event_restrict(struct event_draft *d, uint32_t owner, bool hide_all)
{
	d->is_restricted = true;
	d->event.owner = owner;
	if (hide_all)
		d->event.public_len = 0;
}

bool event_next_field(struct text *rest, struct text *ret_key, char ret_value[EVENT_TEXT_MAX])
{
	struct text word;
	const char *sign = text_word(rest, &word) ? memchr(word.p, '=', text_len(word)) : NULL;

	if (!sign)
		return false;
	*ret_key = (struct text){ word.p, sign };
	if (text_is(*ret_key, LAST_KEY))
		rest->p = word.end = rest->end;
	snprintf(ret_value, EVENT_TEXT_MAX, "%.*s", (int)(word.end - sign - 1), sign + 1);
	unescape(ret_value);
	return true;
}

int event_print(struct wire_writer *w, const struct event *e, uint32_t uid)
{
	size_t len = !uid || uid == e->owner ? strlen(e->text) : e->public_len;

	if (!len)
		return 0;
	text_printf(w, "%" PRIu64 ".%03" PRIu64 " ", e->time_us / 1000000,
		    e->time_us / 1000 % 1000);
	text_put(w, e->text, len);
	return text_put(w, "\n", 1);
}

bool event_is_same_change(const struct event *a, const struct event *b)
{
	return a->since < b->version && b->since < a->version && !strcmp(a->text, b->text);
}

/* The fields of a change of a primary, from the blank before fs= on; else NULL. */
static const char *new_primary_of(const struct event *e)
{
	const enum event_kind kind = event_kind_of(e);

	return kind == EVENT_FS_FAILOVER || kind == EVENT_FS_MOVED ? strchr(e->text, ' ') : NULL;
}

bool event_sums_up(const struct event *summary, const struct event *e)
{
	const char *a, *b;

	if (e->since < summary->since || e->version > summary->version)
		return false;
	a = new_primary_of(summary);
	b = new_primary_of(e);
	return a && b && !strncmp(a, b, strcspn(a + 1, " ") + 2);
}

int event_encode(struct wire_writer *w, const struct event *e)
{
	wire_put_u64(w, &e->time_us);
	wire_put_u64(w, &e->since);
	wire_put_u64(w, &e->version);
	wire_put_u32(w, &e->owner);
	wire_put_u16(w, &e->public_len);
	return wire_put_str(w, &e->text);
}

int event_decode(struct wire_reader *rd, struct event *ret_event)
{
	struct event e;
	size_t len;

	if (wire_get_u64(rd, &e.time_us) || wire_get_u64(rd, &e.since) ||
	    wire_get_u64(rd, &e.version) || wire_get_u32(rd, &e.owner) ||
	    wire_get_u16(rd, &e.public_len) || wire_get_str(rd, &e.text))
		return -EBADMSG;
	len = strlen(e.text);
	if (len >= EVENT_TEXT_MAX || e.public_len > len || strchr(e.text, '\n'))
		return -EBADMSG;
	*ret_event = e;
	return 0;
}
