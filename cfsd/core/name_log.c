/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/name_log.h"

#include <stdlib.h>
#include <string.h>

enum { PLACES = 128, DIR_STRIDE = 37 };

struct name_log {
	struct logged {
		uint64_t dir, change, ino;
		uint32_t mode;
		char name[WIRE_NAME_MAX + 1];
	} places[PLACES];
};

struct name_log *name_log_new(void)
{
	return calloc(1, sizeof(struct name_log));
}

static size_t place_of(uint64_t dir, uint64_t change)
{
	return (dir * DIR_STRIDE + change) % PLACES;
}

void name_log_note(struct name_log *log, const struct wire_attr *dir, const struct name_change *c)
{
	struct logged *e = &log->places[place_of(dir->ino, dir->change)];

	e->dir = dir->ino;
	e->change = dir->change;
	e->ino = c->ino;
	e->mode = c->mode;
	strcpy(e->name, c->name);
}

void name_log_read(const struct name_log *log, const struct wire_attr *dir, uint64_t from,
		   struct wire_writer *w)
{
	size_t start = w->len;

	for (uint64_t change = from; change <= dir->change; change++) {
		const struct logged *e = &log->places[place_of(dir->ino, change)];

		if (e->dir != dir->ino || e->change != change) {
			w->len = start;
			return;
		}
		fileop_put_name_change(w, &(struct name_change){ e->name, e->ino, e->mode });
	}
}
