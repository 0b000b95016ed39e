/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/precopy.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kcmp.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/memory/areas.h"
#include "migrate/memory/batch.h"
#include "migrate/memory/remaps.h"
#include "migrate/memory/track.h"
#include "migrate/memory/unseen.h"

/* CRIU copies less than this faster than a process can be set up for tracking. */
#define PROCESS_MIN (4u << 20)
/* A round this small takes about as long as the scan of another. */
#define ROUND_SMALL (1u << 20)
/* Less is not worth a word to the user. */
#define NOTE_MIN (16u << 20)

#define _cleanup_ranges_ __attribute__((cleanup(ranges_release)))
#define _cleanup_table_ __attribute__((cleanup(range_table_release)))

bool precopy_goes_on(unsigned round, uint64_t bytes, uint64_t before)
{
	if (round >= PRECOPY_ROUNDS_MAX || bytes <= ROUND_SMALL)
		return false;
	/* A program that writes about as fast as the link sends gains nothing from more rounds. */
	return round == 1 || bytes <= before - before / 4;
}

static int open_proc(pid_t pid, const char *name)
{
	int fd = open(PROC_PATH("%d/%s", pid, name), O_RDONLY | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

/* From counters, so it costs no walk of the page tables. */
static bool is_big(pid_t pid)
{
	static const char *const keys[] = { "\nRssAnon:", "\nRssShmem:", "\nVmSwap:" };
	_cleanup_free_ char *status = NULL;
	uint64_t kib = 0;

	if (proc_load(AT_FDCWD, PROC_PATH("%d/status", pid), &status))
		return false;
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		const char *at = strstr(status, keys[i]);

		kib += at ? strtoull(at + strlen(keys[i]), NULL, 10) : 0;
	}
	return kib << 10 >= PROCESS_MIN;
}

bool precopy_is_worth_it(const struct tree *tree)
{
	for (size_t i = 0; i < tree->nr; i++)
		if (is_big(tree->procs[i].pid))
			return true;
	return false;
}

static struct precopy_process *get_process(struct precopy *p, const struct tree_proc *id)
{
	for (size_t i = 0; i < p->nr; i++)
		if (p->procs[i].id.pid == id->pid && p->procs[i].id.start == id->start)
			return &p->procs[i];
	if (ARRAY_ADD(p->procs, p->nr,
		      (struct precopy_process){ .id = *id, .uffd = -1, .mem = -1 }))
		return NULL;
	return &p->procs[p->nr - 1];
}

/* Returns its pagemap. Both files are opened for each round, because an exec replaces them. */
static int open_memory(struct precopy_process *proc)
{
	cleanup_close_p(&proc->mem);
	proc->mem = open_proc(proc->id.pid, "mem");
	return proc->mem < 0 ? proc->mem : open_proc(proc->id.pid, "pagemap");
}

/* PRESENT and UNWRITTEN come from a scan. */
static int plan_round(struct precopy_process *proc, const struct ranges *present,
		      const struct ranges *unwritten)
{
	if (proc->remaps)
		remaps_take(proc->remaps, &proc->stale);
	ranges_subtract(&proc->current, &proc->stale);
	ranges_intersect(&proc->current, unwritten);
	ranges_release(&proc->stale);
	ranges_unite(&proc->unsent, present);
	ranges_subtract(&proc->unsent, &proc->current);
	ranges_unite(&proc->current, present);
	return proc->unsent.err ? proc->unsent.err : proc->current.err;
}

static int scan_running(struct precopy_process *proc, const struct areas *areas)
{
	_cleanup_ranges_ struct ranges untracked = { 0 }, present = { 0 }, unwritten = { 0 };
	_cleanup_close_ int pagemap = open_memory(proc);
	int r = pagemap < 0 ? pagemap : track_find_untracked(pagemap, &areas->movable, &untracked);

	if (r)
		return r;
	if (untracked.nr)
		track_register(proc->uffd, &areas->around);
	r = track_scan(pagemap, &areas->movable, true, &present, &unwritten);
	if (!r)
		r = plan_round(proc, &present, &unwritten);
	unseen_read_buffers(proc->id.pid, proc->mem, &proc->stale);
	return r;
}

static void note(struct precopy *p, const struct precopy_process *proc, uint64_t bytes,
		 const char *why, const char *detail)
{
	if (bytes >= NOTE_MIN && !p->note[0])
		snprintf(p->note, sizeof(p->note), "%.0f MB of process %d %s%s",
			 (double)bytes / 1e6, proc->id.nspid, why, detail);
}

static int start_tracking(const struct precopy *p, struct precopy_process *proc)
{
	_cleanup_close_ int uffd = track_open(p->program, proc->id.pid, p->spared);
	int r = uffd < 0 ? uffd : remaps_new(uffd, &proc->remaps);

	if (!r)
		proc->uffd = TAKE_FD(uffd);
	return r;
}

/* False: the process leaves its memory to CRIU. */
static bool track(struct precopy *p, struct precopy_process *proc, const struct areas *areas)
{
	int r;

	if (proc->uffd < 0 && !proc->track_error)
		proc->track_error = start_tracking(p, proc);
	r = proc->track_error ? proc->track_error : scan_running(proc, areas);
	if (r == -EBUSY)
		note(p, proc, areas->movable_bytes,
		     "cannot be tracked: ", "it is stopped, or waits for a file");
	else if (r)
		note(p, proc, areas->movable_bytes, "cannot be tracked: ", strerror(-r));
	if (r)
		return false;
	/* After the scan: I/O that begins later marks its pages as written. */
	if (!areas->has_aio && !unseen_device_writes(proc->id.pid))
		return true;
	note(p, proc, areas->movable_bytes, "cannot be tracked: ", "it uses direct I/O");
	return false;
}

/*
 * A child of vfork(2) has its parent's memory until it calls exec. A scan for the child would
 * protect the pages again, and so hide from the parent's next scan that they were written.
 */
static bool shares_tracked_memory(const struct precopy *p, const struct tree_proc *id)
{
	for (const struct precopy_process *other = p->procs; other != p->procs + p->nr; other++)
		if (other->uffd >= 0 && other->id.pid != id->pid &&
		    !syscall(SYS_kcmp, other->id.pid, id->pid, KCMP_VM, 0, 0))
			return true;
	return false;
}

static int scan_process(struct precopy *p, const struct tree_proc *id)
{
	__attribute__((cleanup(areas_release))) struct areas areas = { 0 };
	struct precopy_process *proc = get_process(p, id);
	int r;

	if (!proc)
		return -ENOMEM;
	r = areas_read(PROC_PATH("%d/smaps", id->pid), &areas);
	if (r)
		return r == -ENOMEM ? r : 0; /* 0: it has ended */
	note(p, proc, areas.locked_bytes, "are locked", "");
	note(p, proc, areas.shared_bytes, "are shared between processes", "");
	if (areas.movable_bytes >= PROCESS_MIN / 2 && (p->lazy || track(p, proc, &areas)))
		ranges_unite(&proc->offered, &areas.movable);
	return proc->offered.err;
}

static void clear_round(struct precopy *p)
{
	for (size_t i = 0; i < p->nr; i++) {
		ranges_release(&p->procs[i].offered);
		ranges_release(&p->procs[i].unsent);
	}
	p->next = p->next_address = p->left = 0;
}

static void count_round(struct precopy *p)
{
	for (size_t i = 0; i < p->nr; i++) {
		struct precopy_process *proc = &p->procs[i];

		if (!proc->offered.nr) {
			ranges_release(&proc->current);
			ranges_release(&proc->unsent);
		}
		p->left += ranges_bytes(&proc->unsent);
	}
}

int precopy_scan(struct precopy *p)
{
	_cleanup_tree_ struct tree tree = { 0 };
	int r;

	clear_round(p);
	p->note[0] = 0;
	r = tree_read(&tree, p->root);
	for (size_t i = 0; i < tree.nr && !r; i++)
		if (is_big(tree.procs[i].pid) && !shares_tracked_memory(p, &tree.procs[i]))
			r = scan_process(p, &tree.procs[i]);
	count_round(p);
	return r;
}

bool precopy_has_offer(const struct precopy *p)
{
	for (size_t i = 0; i < p->nr; i++)
		if (p->procs[i].offered.nr)
			return true;
	return false;
}

int precopy_write_offer(const struct precopy *p, const char *images)
{
	_cleanup_table_ struct range_table offer = { 0 };
	int r = 0;

	for (size_t i = 0; i < p->nr && !r; i++)
		r = range_table_add(&offer, (uint32_t)p->procs[i].id.nspid, &p->procs[i].offered);
	return r ? r : range_table_write(&offer, images, OFFER_FILE);
}

/*
 * Adds the pages that the end of a thread changes to TABLE. A lazy move sends only these, because
 * the original ends before the target has fetched the others.
 */
static int list_exit_pages(struct precopy *p, struct precopy_process *proc,
			   const struct range_table *tids, struct range_table *table)
{
	_cleanup_ranges_ struct ranges pages = { 0 };
	uint32_t pid = (uint32_t)proc->id.nspid;

	unseen_exit_writes(proc->id.pid, proc->mem, range_table_get(tids, pid), &pages);
	ranges_intersect(&pages, &proc->current);
	if (p->lazy) {
		ranges_intersect(&proc->unsent, &pages);
		p->lent += ranges_bytes(&proc->current) - ranges_bytes(&proc->unsent);
	}
	return proc->unsent.err ? proc->unsent.err : range_table_add(table, pid, &pages);
}

/* AREAS are those that CRIU has left out, whatever was offered. */
static int scan_stopped(struct precopy_process *proc, const struct ranges *areas)
{
	_cleanup_ranges_ struct ranges present = { 0 }, unwritten = { 0 };
	_cleanup_close_ int pagemap = open_memory(proc);
	int r = pagemap < 0 ? pagemap : track_scan(pagemap, areas, false, &present, &unwritten);

	ranges_unite(&proc->offered, areas);
	r = r ? r : proc->offered.err;
	return r ? r : plan_round(proc, &present, &unwritten);
}

int precopy_scan_last(struct precopy *p, const struct tree *tree, const char *images)
{
	_cleanup_table_ struct range_table areas = { 0 }, tids = { 0 };
	_cleanup_table_ struct range_table pages = { 0 }, exit_pages = { 0 };
	int r = range_table_read(&areas, images, AREAS_FILE);

	if (!r && areas.nr)
		r = range_table_read(&tids, images, TIDS_FILE);
	clear_round(p);
	p->is_last_round = true;
	for (size_t i = 0; i < tree->nr && !r; i++) {
		uint32_t pid = (uint32_t)tree->procs[i].nspid;
		const struct ranges *its = range_table_get(&areas, pid);
		struct precopy_process *proc;

		if (!its->nr)
			continue;
		proc = get_process(p, &tree->procs[i]);
		r = proc ? scan_stopped(proc, its) : -ENOMEM;
		if (!r)
			r = list_exit_pages(p, proc, &tids, &exit_pages);
		if (!r)
			r = range_table_add(&pages, pid, &proc->current);
	}
	count_round(p);
	if (!r && pages.nr != areas.nr)
		r = -ESRCH;
	r = r ? r : range_table_write(&exit_pages, images, EXIT_FILE);
	return r ? r : range_table_write(&pages, images, PAGES_FILE);
}

ssize_t precopy_next_batch(struct precopy *p, uint8_t *buf)
{
	for (; p->next < p->nr; p->next++, p->next_address = 0) {
		struct precopy_process *proc = &p->procs[p->next];
		struct page_list list = { .pid = (uint32_t)proc->id.nspid };
		size_t len;

		page_list_fill(&list, &proc->unsent, &p->next_address);
		if (!list.nr)
			continue;
		len = batch_read(proc->mem, &list, buf, &proc->stale);
		p->left -= list.nr * PAGE_BYTES;
		if (proc->stale.err)
			return proc->stale.err;
		/* A running process may have unmapped a page since the scan. */
		return p->is_last_round && proc->stale.nr ? -EIO : (ssize_t)len;
	}
	return 0;
}

static void end_tracking(struct precopy_process *proc)
{
	__attribute__((cleanup(areas_release))) struct areas areas = { 0 };

	if (!areas_read(PROC_PATH("%d/smaps", proc->id.pid), &areas))
		track_unregister(proc->uffd, &areas.around);
	remaps_free(TAKE_PTR(proc->remaps));
	cleanup_close_p(&proc->uffd);
}

static void release_process(struct precopy_process *proc)
{
	if (proc->uffd >= 0)
		end_tracking(proc);
	cleanup_close_p(&proc->mem);
	ranges_release(&proc->current);
	ranges_release(&proc->stale);
}

void precopy_continue(struct precopy *p)
{
	char byte;

	clear_round(p);
	p->is_last_round = false;
	for (size_t i = p->nr; i--;) {
		/* After an exit or an exec, the old memory is an empty file. */
		if (p->procs[i].uffd >= 0 && p->procs[i].mem >= 0 &&
		    pread(p->procs[i].mem, &byte, 1, 0))
			continue;
		release_process(&p->procs[i]);
		p->procs[i] = p->procs[--p->nr];
	}
}

void precopy_release(struct precopy *p)
{
	clear_round(p);
	for (size_t i = 0; i < p->nr; i++)
		release_process(&p->procs[i]);
	free(p->procs);
	p->procs = NULL;
	p->nr = 0;
}
