/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An event is a line of text, "NAME KEY=VALUE...", with a time and rules for who may read it.
 * Values are escaped words. Only `reason`, which is always the last field, keeps its blanks.
 */
#ifndef CFS_CLUSTER_EVENT_H
#define CFS_CLUSTER_EVENT_H

#include "common/text.h"
#include "wire/codec.h"

enum event_kind {
#define EVENT(id, name, has_hooks) EVENT_##id,
#include "cluster/events/events.def"
#undef EVENT
	EVENT_KINDS,
};

enum { EVENT_TEXT_MAX = 2048 };

struct event {
	uint64_t time_us; /* since 1970, by the clock of the node that recorded it */
	/* For a change of the configuration: it happened after version SINCE, up to VERSION. */
	uint64_t since, version;
	uint32_t owner; /* this user and root see all of the text */
	uint16_t public_len; /* the others see so many bytes; 0: they do not see the event */
	const char *text;
	/* Not encoded. Events of one origin other than 0 enter a ring in their true order. */
	uint32_t origin;
};

/* An event that is being built. It points into itself, so it must not be copied. */
struct event_draft {
	struct event event;
	enum event_kind kind;
	bool is_restricted;
	uint32_t keeper; /* of a change: the only node whose log keeps it; 0: all do */
	char text[EVENT_TEXT_MAX];
};

const char *event_kind_name(enum event_kind kind);
/* EVENT_KINDS if this release does not know it. */
enum event_kind event_kind_of(const struct event *e);
/* Whether NAME is a kind of event for which hooks run. */
bool event_has_hooks(const char *name);

/* Starts a public event with the current time. */
void event_begin(struct event_draft *d, enum event_kind kind);
/* A value that does not fit is cut. */
void event_add(struct event_draft *d, const char *key, const char *value);
void event_add_number(struct event_draft *d, const char *key, uint64_t value);
/* Only OWNER and root see the fields that follow or, with HIDE_ALL, the event as a whole. */
void event_restrict(struct event_draft *d, uint32_t owner, bool hide_all);

/* Takes the next field off REST, the text behind the name. The value is unescaped. */
bool event_next_field(struct text *rest, struct text *ret_key, char ret_value[EVENT_TEXT_MAX]);
/* Appends the line that user UID sees, if any. Returns 0 or the writer's error. */
int event_print(struct wire_writer *w, const struct event *e, uint32_t uid);
/* Whether two nodes have recorded the same change of the configuration. */
bool event_is_same_change(const struct event *a, const struct event *b);
/* Does SUMMARY span E's change of a primary? Its node may then have skipped several of those. */
bool event_sums_up(const struct event *summary, const struct event *e);

int event_encode(struct wire_writer *w, const struct event *e);
/* The text is borrowed from the reader's bytes. Returns 0 or -EBADMSG. */
int event_decode(struct wire_reader *rd, struct event *ret_event);

#endif
