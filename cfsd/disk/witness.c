/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disk/witness.h"

#include <stddef.h>
#include <unistd.h>

struct witness *witness_open(const char *path, const char *dir, uint64_t boot)
{
	struct witness *w = path ? witness_file_map(path) : NULL;
	uint64_t mount = w ? witness_mount_id(dir) : 0;

	if (!w)
		return NULL;
	/* The replica itself tells of a reboot. */
	if (w->boot != boot)
		w->state = WITNESS_IDLE;
	if (w->state == WITNESS_WATCHING && w->mount && mount && w->mount != mount)
		w->state = WITNESS_LOST;
	if (w->boot != boot || w->state == WITNESS_LOST)
		w->is_continuous = false;
	w->boot = boot;
	w->mount = mount;
	return w;
}

void witness_close(struct witness *w)
{
	if (w)
		witness_file_unmap(w);
}

void witness_replace(const char *path)
{
	struct witness *old = path ? witness_file_map(path) : NULL;
	struct witness *w = old && !unlink(path) ? witness_file_map(path) : NULL;

	if (w)
		w->boot = old->boot;
	witness_note_loss(w);
	witness_close(w);
	witness_close(old);
}

bool witness_saw_loss(const struct witness *w, uint64_t lsn)
{
	return w && (w->state == WITNESS_LOST || (w->state == WITNESS_WATCHING && lsn < w->lsn));
}

bool witness_saw_applied(const struct witness *w, uint64_t lsn)
{
	return w && w->state == WITNESS_WATCHING && w->lsn == lsn;
}

void witness_begin(struct witness *w, uint64_t lsn)
{
	if (!w)
		return;
	if (lsn < w->lsn)
		w->is_continuous = false;
	witness_note_position(w, lsn);
	w->state = WITNESS_WATCHING;
}

void witness_note_position(struct witness *w, uint64_t lsn)
{
	if (w)
		atomic_store_explicit(&w->lsn, lsn, memory_order_relaxed);
}

void witness_note_replicating(struct witness *w)
{
	if (w)
		w->is_continuous = true;
}

bool witness_is_continuous(const struct witness *w)
{
	return w && w->is_continuous;
}

void witness_note_loss(struct witness *w)
{
	if (w)
		w->state = WITNESS_LOST;
}

void witness_end(struct witness *w)
{
	if (w)
		w->state = WITNESS_IDLE;
}
