/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/crossed/readback.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "tests/sim/crossed/workload.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/os/syscalls.h"

enum { BLOCK_BYTES = BLOCK_PIECES * PIECE_BYTES };

enum finding { EXPLAINED, WRONG_ERROR, WRONG_RESULT };

__attribute__((format(printf, 3, 4))) static void note(struct readback *rb, enum finding finding,
						       const char *fmt, ...)
{
	char text[sizeof(rb->loss)];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	world_log(os_self->w, 0, "read back: %s%s", text,
		  finding == EXPLAINED ? " (no good copy is left)" : "");
	if (finding == EXPLAINED && !rb->loss[0])
		strcpy(rb->loss, text);
	if (finding != EXPLAINED && (!rb->fault[0] || (rb->may_pass && finding == WRONG_RESULT))) {
		strcpy(rb->fault, text);
		rb->may_pass = finding == WRONG_ERROR;
	}
}

/* ---- contents ---- */

/*
 * May the block from piece FIRST on be unreadable, if the status says so? Not if it has synced
 * pieces and one node has good copies of all that were written: nobody can tell which parts of an
 * older block are current. The bytes of a file whose removal was durable are gone, even if a repair
 * brings its name back.
 */
static bool may_fail(const struct tally_file *f, unsigned first)
{
	unsigned meta = ~0U, data = ~0U;
	bool is_synced = false;

	if (f->was_in_lost_object[first / BLOCK_PIECES])
		return true;
	for (const struct piece *p = f->pieces + first; p < f->pieces + first + BLOCK_PIECES; p++) {
		is_synced |= p->synced != 0;
		meta &= p->written ? p->copies.meta : ~0U;
		data &= p->written ? p->copies.data : ~0U;
	}
	return !f->names || (f->may_be_absent && !f->copies.meta) || !is_synced || !meta || !data;
}

/* Damage cannot be told from an unsynced write if no node has the block intact. */
static bool may_be_uncertain(const struct tally *t, const struct tally_file *f, unsigned piece)
{
	return f->damaged[piece / BLOCK_PIECES] && tally_may_be_marked(t, f) &&
	       may_fail(f, piece - piece % BLOCK_PIECES);
}

static void judge_piece(struct readback *rb, const struct tally_file *f, unsigned i,
			const uint8_t *bytes, bool is_in_file)
{
	const struct piece *p = &f->pieces[i];
	int64_t version = tally_version(f, i, bytes);

	if (version < 0 && may_be_uncertain(rb->tally, f, i))
		rb->is_uncertain[f->id - 1] = true;
	else if (version < 0)
		note(rb, WRONG_RESULT, "piece %u of inode %" PRIu64 " has wrong bytes", i, f->ino);
	else if (!version && p->synced && p->was_moved && !p->may_be_hole && is_in_file)
		note(rb, WRONG_RESULT, "piece %u of inode %" PRIu64 " was moved, and is zeros", i,
		     f->ino);
	else if (version < p->synced)
		note(rb, p->copies.meta ? WRONG_RESULT : EXPLAINED,
		     "piece %u of inode %" PRIu64 " has version %" PRId64 ", and %u was synced", i,
		     f->ino, version, p->synced);
}

/* What lies beyond the end of the file counts as holes. */
static void read_file(struct readback *rb, int fd, const struct tally_file *f)
{
	for (unsigned first = 0; first <= tally_length(f) && first < FILE_PIECES;
	     first += BLOCK_PIECES) {
		uint8_t bytes[BLOCK_BYTES] = { 0 };
		int r = sys_read(rb->k, fd, bytes, BLOCK_BYTES, first * PIECE_BYTES);

		if (r < 0)
			note(rb, r == -EIO && may_fail(f, first) ? EXPLAINED : WRONG_ERROR,
			     "block %u of inode %" PRIu64 " gives %s", first / BLOCK_PIECES, f->ino,
			     strerrorname_np(-r));
		for (unsigned i = 0; r >= 0 && i < BLOCK_PIECES; i++)
			judge_piece(rb, f, first + i, bytes + i * PIECE_BYTES,
				    i * PIECE_BYTES < (unsigned)r);
	}
}

void readback_peek(struct tally *t, struct kernel *k, int fd, const struct tally_file *f)
{
	struct readback rb = { .tally = t, .k = k };

	read_file(&rb, fd, f);
	if (rb.fault[0] && !rb.may_pass)
		sim_fail(&t->run->sim, "%s", rb.fault);
}

/* ---- names ---- */

/* What a pass over all names has met. */
struct tour {
	uint64_t opened, unreadable; /* slots */
	bool is_found[TALLY_FILES_MAX];
};

/* An error for a name is a loss, even if no synced file had that name. */
static void judge_error(struct readback *rb, unsigned slot, int err)
{
	note(rb,
	     err == -EIO && rb->tally->bad_meta && rb->tally->has_lost_last_copy ? EXPLAINED :
										   WRONG_ERROR,
	     "slot %u gives %s", slot, strerrorname_np(-err));
}

/* A create that has failed may have left an empty file, whose inode nobody knows. */
static bool may_be_stray(struct tally *t, unsigned slot)
{
	TALLY_EACH(t, f)
		if (!f->ino && f->former_names & SLOT_BIT(slot))
			return true;
	return false;
}

static void read_slot(struct readback *rb, struct tour *tour, int at, unsigned slot)
{
	int fd = at < 0 ? at : sys_open(rb->k, at, workload_name(slot), O_RDONLY);
	const struct tally_file *f;

	if (fd < 0 && fd != -ENOENT) {
		tour->unreadable |= SLOT_BIT(slot);
		judge_error(rb, slot, fd);
	}
	if (fd < 0)
		return;
	tour->opened |= SLOT_BIT(slot);
	f = tally_find(rb->tally, sys_ino(rb->k, fd));
	if (!f && !may_be_stray(rb->tally, slot))
		note(rb, WRONG_RESULT, "slot %u has a file that nobody made", slot);
	if (f && !(f->names & SLOT_BIT(slot)))
		note(rb,
		     !f->copies.meta && f->former_names & SLOT_BIT(slot) ? EXPLAINED : WRONG_RESULT,
		     "inode %" PRIu64 " is back in slot %u", f->ino, slot);
	if (f) {
		tour->is_found[f->id - 1] = true;
		read_file(rb, fd, f);
	}
	sys_close(rb->k, fd);
}

static void list_name(void *ctx, const char *name, uint64_t ino)
{
	(void)ino;
	for (unsigned slot = 0; slot < DIR_SLOTS; slot++)
		if (!strcmp(name, workload_name(slot)))
			*(uint64_t *)ctx |= SLOT_BIT(slot);
}

static void read_dir(struct readback *rb, struct tour *tour, unsigned dir)
{
	unsigned first = dir * DIR_SLOTS;
	int at = workload_open_dir(rb->k, dir), r;
	uint64_t listed = 0;

	for (unsigned slot = first; slot < first + DIR_SLOTS; slot++)
		read_slot(rb, tour, at, slot);
	if (at < 0)
		return;
	r = sys_readdir(rb->k, at, list_name, &listed);
	if (r < 0)
		judge_error(rb, first, r);
	else if (tour->opened >> first & ~listed)
		/* A repair may have come between the opens and the listing. */
		note(rb, rb->tally->bad_meta ? WRONG_ERROR : WRONG_RESULT,
		     "the listing of directory %u lacks a file", dir);
	sys_close(rb->k, at);
}

static void readback_main(void *arg)
{
	struct readback *rb = arg;
	struct tour tour = { 0 };

	task_set_tag(PROGRAM_FIRST_PID + 1);
	for (unsigned dir = 0; dir < TALLY_DIRS; dir++)
		read_dir(rb, &tour, dir);
	TALLY_EACH(rb->tally, f) {
		enum finding wrong = f->names & tour.unreadable ? WRONG_ERROR : WRONG_RESULT;

		if (!f->may_be_absent && !tour.is_found[f->id - 1])
			note(rb, f->copies.meta ? wrong : EXPLAINED,
			     "inode %" PRIu64 " was synced and is missing", f->ino);
	}
	rb->is_done = true;
}

void readback_start(struct readback *rb, struct tally *t, struct machine *m)
{
	tally_follow(t);
	*rb = (struct readback){ .tally = t, .k = m->p.kernel };
	task_start(&m->p, readback_main, rb);
}
