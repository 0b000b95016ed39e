/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/crossed/workload.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/crossed/readback.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/os/syscalls.h"

enum { SYNC_PERCENT = 65, LARGE_PERCENT = 30, ACTIONS_PER_DIR = 25, REST_MS = 5 };

static const char *const dir_names[TALLY_DIRS] = { ".", "dir1", "dir2", "dir3" };

const char *workload_name(unsigned slot)
{
	static const char names[DIR_SLOTS][2] = { "a", "b", "c", "d", "e", "f", "g", "h",
						  "i", "j", "k", "l", "m", "n", "o", "p" };

	return names[slot % DIR_SLOTS];
}

const char *workload_dir_name(unsigned dir)
{
	return dir_names[dir];
}

int workload_open_dir(struct kernel *k, unsigned dir)
{
	return sys_opendir(k, SYS_ROOT, dir_names[dir]);
}

static struct world *world_of(const struct workload *wl)
{
	return &wl->tally->run->sim.world;
}

static unsigned between(struct workload *wl, unsigned lo, unsigned hi)
{
	return (unsigned)world_between(world_of(wl), lo, hi);
}

/* Syncs FD in most actions. True: that has succeeded. */
static bool maybe_sync(struct workload *wl, int fd)
{
	int r;

	if (between(wl, 1, 100) > SYNC_PERCENT)
		return false;
	r = sys_fsync(wl->k, fd);
	world_log(world_of(wl), SIM_CLIENT(0), "work: fsync: %d", MIN(r, 0));
	return r >= 0;
}

/* ---- names ---- */

/* Directories come into use one after the other, so that some are made during the event. */
static unsigned pick_slot(struct workload *wl, bool is_taken)
{
	unsigned dirs = MIN(TALLY_DIRS, 1 + wl->nr_done / ACTIONS_PER_DIR), slot = 0;
	uint64_t taken = 0;

	TALLY_EACH(wl->tally, f)
		taken |= f->names;
	for (unsigned tries = 0; tries < DIR_SLOTS; tries++) {
		slot = between(wl, 0, dirs * DIR_SLOTS - 1);
		if (!!(taken & SLOT_BIT(slot)) == is_taken)
			break;
	}
	return slot;
}

static int enter_dir(struct workload *wl, unsigned slot)
{
	unsigned dir = slot / DIR_SLOTS;
	int fd = workload_open_dir(wl->k, dir);

	if (fd == -ENOENT && sys_mkdir(wl->k, SYS_ROOT, dir_names[dir]) >= 0)
		fd = workload_open_dir(wl->k, dir);
	return fd;
}

static void do_unlink(struct workload *wl, int at, unsigned slot)
{
	int r;

	tally_unlink(wl->tally, slot);
	r = sys_unlink(wl->k, at, workload_name(slot));
	world_log(world_of(wl), SIM_CLIENT(0), "work: unlink slot %u: %d", slot, MIN(r, 0));
	if (r >= 0 && maybe_sync(wl, at))
		tally_confirm_unlink(wl->tally, slot);
}

static void do_rename(struct workload *wl, int at, unsigned slot)
{
	unsigned to = pick_slot(wl, !between(wl, 0, 2));
	int to_at = to == slot ? -EEXIST : enter_dir(wl, to), r;
	uint64_t same;

	if (to_at < 0)
		return;
	tally_rename(wl->tally, slot, to);
	r = sys_rename(wl->k, at, workload_name(slot), to_at, workload_name(to), &same);
	world_log(world_of(wl), SIM_CLIENT(0), "work: rename slot %u to %u: %d", slot, to,
		  MIN(r, 0));
	if (r >= 0 && !same && maybe_sync(wl, to_at))
		tally_confirm_rename(wl->tally, slot, to);
	sys_close(wl->k, to_at);
}

/* ---- contents ---- */

/* True: the pieces are written and synced. */
static bool write_pieces(struct workload *wl, int fd, struct tally_file *f, unsigned first,
			 unsigned count)
{
	uint8_t buf[FILE_PIECES * PIECE_BYTES];
	int r;

	tally_write(wl->tally, f, first, count, buf);
	r = sys_write(wl->k, fd, buf, count * PIECE_BYTES, first * PIECE_BYTES);
	world_log(world_of(wl), SIM_CLIENT(0), "work: write inode %" PRIu64 ", pieces %u to %u: %d",
		  f->ino, first, first + count - 1, MIN(r, 0));
	if (r != (int)(count * PIECE_BYTES) || !maybe_sync(wl, fd))
		return false;
	tally_confirm_write(wl->tally, f, first, count);
	return true;
}

static void do_create(struct workload *wl, int at, unsigned slot)
{
	bool is_large = between(wl, 1, 100) <= LARGE_PERCENT;
	unsigned count = is_large ? between(wl, BLOCK_PIECES + 1, FILE_PIECES - BLOCK_PIECES) :
				    between(wl, 2, BLOCK_PIECES);
	struct tally_file *f = tally_create(wl->tally, slot);
	int fd = sys_open(wl->k, at, workload_name(slot), O_RDWR | O_CREAT | O_EXCL);

	world_log(world_of(wl), SIM_CLIENT(0), "work: create slot %u: %d", slot, MIN(fd, 0));
	if (fd == -EEXIST)
		f->names = f->former_names = 0;
	if (fd < 0)
		return;
	f->ino = sys_ino(wl->k, fd);
	if (write_pieces(wl, fd, f, 0, count))
		tally_confirm_create(wl->tally, f);
	sys_close(wl->k, fd);
}

/* Overwrites or appends. One request begins a block, or ends in the block that it begins in. */
static void change_file(struct workload *wl, int fd, struct tally_file *f)
{
	unsigned length = tally_length(f), first = between(wl, 0, MIN(length, FILE_PIECES - 1));
	unsigned most = BLOCK_PIECES - first % BLOCK_PIECES;

	if (between(wl, 0, 2)) {
		first -= first % BLOCK_PIECES;
		most = length > BLOCK_PIECES ? MIN(2 * BLOCK_PIECES, FILE_PIECES - first) :
					       BLOCK_PIECES;
	}
	write_pieces(wl, fd, f, first, between(wl, 0, 1) ? most : between(wl, 1, most));
}

static void use_file(struct workload *wl, int at, unsigned slot, bool changes)
{
	int fd = sys_open(wl->k, at, workload_name(slot), changes ? O_RDWR : O_RDONLY);
	struct tally_file *f;

	if (fd < 0)
		return;
	f = tally_find(wl->tally, sys_ino(wl->k, fd));
	if (f && changes)
		change_file(wl, fd, f);
	else if (f)
		readback_peek(wl->tally, wl->k, fd, f);
	sys_close(wl->k, fd);
}

/* ---- the program ---- */

static void do_syncfs(struct workload *wl)
{
	int r = sys_syncfs(wl->k);

	world_log(world_of(wl), SIM_CLIENT(0), "work: syncfs: %d", MIN(r, 0));
	wl->wants_syncfs = false;
	if (r >= 0)
		tally_confirm_syncfs(wl->tally);
}

static void act(struct workload *wl)
{
	unsigned what = between(wl, 1, 100);
	bool creates = what <= 30 || wl->nr_done < 8;
	unsigned slot = pick_slot(wl, !creates);
	int at = enter_dir(wl, slot);

	wl->tally->run->nr_calls++;
	if (at < 0)
		return;
	if (wl->wants_syncfs)
		do_syncfs(wl);
	else if (creates)
		do_create(wl, at, slot);
	else if (what <= 80)
		use_file(wl, at, slot, what <= 72);
	else if (what <= 92)
		do_rename(wl, at, slot);
	else
		do_unlink(wl, at, slot);
	sys_close(wl->k, at);
}

static void workload_main(void *arg)
{
	struct workload *wl = arg;

	task_set_tag(PROGRAM_FIRST_PID);
	while (!wl->tally->run->over) {
		if (wl->nr_done == wl->nr_allowed) {
			task_sleep(REST_MS * MS);
			continue;
		}
		act(wl);
		wl->nr_done++;
		if (!between(wl, 0, 9))
			kernel_shrink(wl->k);
		task_sleep(between(wl, 10, 1000));
	}
}

void workload_start(struct workload *wl, struct machine *m)
{
	wl->k = m->p.kernel;
	task_start(&m->p, workload_main, wl);
}

static void probe_main(void *arg)
{
	static const uint8_t bytes[2 * BLOCK_PIECES * PIECE_BYTES] = { 1 };
	struct workload *wl = arg;
	char name[32];
	int fd, r;

	task_set_tag(PROGRAM_FIRST_PID);
	snprintf(name, sizeof(name), "probe%" PRIu64, world_of(wl)->now);
	r = fd = sys_open(wl->k, SYS_ROOT, name, O_RDWR | O_CREAT | O_EXCL);
	if (r >= 0)
		r = sys_write(wl->k, fd, bytes, sizeof(bytes), 0);
	if (r >= 0)
		r = sys_fsync(wl->k, fd);
	if (fd >= 0)
		sys_close(wl->k, fd);
	wl->probe = MIN(r, 0);
	world_log(world_of(wl), SIM_CLIENT(0), "work: a new file: %d", wl->probe);
}

void workload_probe(struct workload *wl, struct machine *m)
{
	wl->probe = PROBE_RUNS;
	task_start(&m->p, probe_main, wl);
}
