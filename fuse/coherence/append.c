/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The thread's count of finished write calls, from /proc, shows when a record is complete. */
#include "fuse/coherence/append.h"

#include <sys/param.h>
#include <unistd.h>

#include "cluster/config/times.h"
#include "wire/fileop.h"

/* Without that count, a record is complete when no part has come for this long. */
enum { PAUSE_MS = 100 };

/* No thread takes this long from reading the kernel's size to sending its WRITE. */
enum { MOVES_MS = 10000 };

/* A thread that gets processor time does not take this long. */
enum { RACE_MS = 1000 };

/* The kernel shortens every write call to less than this. */
#define RECORD_BYTES_MAX (UINT64_C(1) << 31)

uint32_t append_pages_max(void)
{
	return FILE_IO_MAX / (uint32_t)getpagesize();
}

/*
 * A WRITE carries FILE_IO_MAX bytes, up to a page less if it begins within one. Through the page
 * cache it also ends with its first page, if it begins within that page and the kernel does not
 * have the rest of it (fuse_fill_write_pages()). Past the page cache, each piece of a call can
 * take two more pages than its bytes fill.
 */
bool append_may_continue(const struct append_part *part)
{
	uint64_t page = (uint64_t)getpagesize();

	if (part->len > FILE_IO_MAX - page)
		return true;
	if (!part->cached && part->pieces > 1)
		return part->len / page + 2 * (uint64_t)part->pieces >= append_pages_max();
	return part->cached && part->off % page && (part->off + part->len) % page == 0;
}

static uint64_t count_writes(struct fstree *t, uint32_t thread)
{
	return thread ? caller_writes(&t->io_reader, thread) : 0;
}

bool append_part_begins(struct fstree *t, struct vnode *in, const struct append_part *part)
{
	struct vnode_record *r = &in->record;
	bool same = r->goes_on && r->thread == part->thread && r->bytes < RECORD_BYTES_MAX;
	uint64_t writes;

	/* A last part ends the record when it is answered, whichever call it belongs to. */
	if (!append_may_continue(part)) {
		r->under_way = r->goes_on;
		return false;
	}
	writes = count_writes(t, part->thread);
	if (writes && r->writes && writes != r->writes)
		same = false;
	*r = (struct vnode_record){ .goes_on = true,
				    .under_way = true,
				    .thread = part->thread,
				    .writes = writes,
				    .bytes = (same ? r->bytes : 0) + part->len };
	return !same;
}

void append_part_ends(const struct fstree *t, struct vnode *in, bool more)
{
	in->record.goes_on = more;
	in->record.under_way = false;
	in->record.at_ms = uv_now(t->loop);
}

bool append_goes_on(struct fstree *t, struct vnode *in)
{
	struct vnode_record *r = &in->record;
	uint64_t writes;

	if (!r->goes_on || r->under_way)
		return r->goes_on;
	writes = r->writes ? count_writes(t, r->thread) : 0;
	if (!writes)
		return uv_now(t->loop) < r->at_ms + (r->writes ? TIME_DROP_PAGES_MS : PAUSE_MS);
	r->goes_on = writes == r->writes;
	return r->goes_on;
}

static void note_race(const struct fstree *t, struct vnode_end *end, uint64_t before, uint64_t size)
{
	const uint64_t now = uv_now(t->loop);

	if (!end->race_ms || now >= end->race_ms + RACE_MS) {
		end->race_from[1] = end->race_ms && now < end->race_ms + 2 * (uint64_t)RACE_MS ?
					    end->race_from[0] :
					    UINT64_MAX;
		end->race_from[0] = UINT64_MAX;
		end->race_ms = now;
	}
	end->race_from[0] = MIN(end->race_from[0], MIN(before, size));
	end->race_fh = t->m->last_fh;
	end->cut_from = size < before ? before : 0;
}

void append_end_moved(const struct fstree *t, struct vnode *in, uint64_t size)
{
	const bool is_sure = in->kernel_size != VNODE_SIZE_UNSURE;
	const uint64_t before = is_sure ? in->kernel_size : in->end.known;

	in->end.lowest = MIN(append_end_moves(t, in) ? in->end.lowest : before, size);
	in->end.moves_until_ms = uv_now(t->loop) + MOVES_MS;
	if (size == UINT64_MAX)
		return;
	/* A new daemon has not heard of any size yet. */
	if (size != before &&
	    (before || is_sure || !t->is_inherited || in->nr_writers || in->end.race_ms))
		note_race(t, &in->end, before, size);
	in->end.known = size;
}

uint64_t append_race_from(const struct fstree *t, const struct vnode *in)
{
	const struct vnode_end *end = &in->end;
	const uint64_t now = uv_now(t->loop);

	if (!end->race_ms || now >= end->race_ms + 2 * (uint64_t)RACE_MS)
		return UINT64_MAX;
	return now < end->race_ms + RACE_MS ? MIN(end->race_from[0], end->race_from[1]) :
					      end->race_from[0];
}

void append_race_ends(struct vnode *in)
{
	in->end.race_ms = 0;
}

bool append_end_moves(const struct fstree *t, const struct vnode *in)
{
	return uv_now(t->loop) < in->end.moves_until_ms;
}
