/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/reserved_room.h"

#include <float.h>
#include <sys/param.h>

#include "cfsd/volume/room_io.h"
#include "fs/objects/client.h"

enum { RECENT_MS = 250 };

/* A write into a reserved range passes through the own replicas, and the mover needs as much. */
#define TRANSIT (3 * ROOM_LOW)

static uint64_t owed_in(const struct volume *v, const struct config_fs *fs)
{
	return fs->id == v->fs ? v->serving->objects.reservations.owed : config_fs_reserved(fs);
}

static bool others_owe(const struct volume *v)
{
	struct reservations *s = &v->serving->objects.reservations;
	const struct config *c = v->svc->config;

	if (s->version == c->version)
		return s->others_owe;
	s->version = c->version;
	s->others_owe = false;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		s->others_owe |= fs->id != v->fs && config_fs_reserved(fs);
	return s->others_owe;
}

static enum disk_class class_of_data(const struct config_fs *fs)
{
	return fs->spread == SPREAD_ON ? config_fs_data_class(fs) : config_fs_class(fs);
}

static bool share_disks(const struct config_fs *a, const struct config_fs *b)
{
	return !class_of_data(a) || !class_of_data(b) || class_of_data(a) == class_of_data(b);
}

/* The bytes on the disks of DEBTOR's objects that no file is owed. DBL_MAX: it is not known yet. */
static double spare_of(const struct volume *v, const struct config_fs *debtor, uint64_t age_ms)
{
	const struct config *c = v->svc->config;
	uint64_t total, left;
	double spare;

	object_client_refresh(v->svc->objects, debtor, age_ms);
	object_client_coded_capacity(v->svc->objects, debtor, &total, &left);
	spare = (double)left * space_cost(c, debtor);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (owed_in(v, fs) && fs->spread == SPREAD_ON && share_disks(fs, debtor))
			spare -= (double)owed_in(v, fs) * space_cost(c, fs);
	return total ? MAX(spare, 0) : DBL_MAX;
}

static uint64_t *recent_bytes(const struct volume *v)
{
	struct reservations *s = &v->serving->objects.reservations;
	const uint64_t period = volume_now_ms(v) / RECENT_MS;

	if (period != s->period) {
		s->recent[1] = period == s->period + 1 ? s->recent[0] : 0;
		s->recent[0] = 0;
		s->period = period;
	}
	return s->recent;
}

struct room reserved_room(struct volume *v, uint64_t age_ms)
{
	const struct reservations *s = &v->serving->objects.reservations;
	const struct config *c = v->svc->config;
	struct room room = { room_io_space, v };
	const struct config_fs *own;
	const uint64_t *recent;
	double spare = DBL_MAX;

	own = s->has_listed || s->owed || others_owe(v) ? config_fs_by_id(c, v->fs) : NULL;
	if (!own || own->is_data)
		return room;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (owed_in(v, fs) && fs->spread == SPREAD_ON && share_disks(fs, own)) {
			const double there = spare_of(v, fs, age_ms);

			spare = MIN(spare, there);
		}
	}
	room.debt.exists = true;
	room.debt.kept = own->spread == SPREAD_ON ? TRANSIT : TRANSIT + s->owed;
	room.debt.limit = spare < DBL_MAX ? (uint64_t)(spare / space_cost(c, own)) : UINT64_MAX;
	recent = recent_bytes(v);
	room.debt.limit -= MIN(room.debt.limit, recent[0] + recent[1]);
	return room;
}

void reserved_room_note(struct volume *v, uint64_t bytes)
{
	recent_bytes(v)[0] += bytes;
}
