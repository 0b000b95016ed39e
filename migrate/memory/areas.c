/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/areas.h"

#include <errno.h>
#include <string.h>

#include "common/process/proc_maps.h"

/*
 * After a fork, CRIU makes parent and child share their equal pages again. Pages that travel
 * outside its images arrive once for each process, so a forking server would grow.
 */
#define SHARED_MIN (256u << 10)
#define SHARED_PART 8

struct parser {
	struct areas *out;
	uint64_t run_start; /* the end of the last area that was not anonymous */
	bool run_is_wanted;
};

static bool starts_with(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

static bool is_anonymous(const struct proc_map *a)
{
	return a->mode[3] == 'p' &&
	       (!*a->name || starts_with(a->name, "[heap]") || starts_with(a->name, "[anon:"));
}

static bool is_shared_memory(const struct proc_map *a)
{
	return a->mode[3] != 'p' &&
	       (starts_with(a->name, "/dev/zero") || starts_with(a->name, "/memfd:") ||
		starts_with(a->name, "/SYSV") || starts_with(a->name, "[anon_shmem:"));
}

static bool has_flag(const struct proc_map *a, const char *flag)
{
	return strstr(a->flags, flag);
}

static void end_run(struct parser *p, uint64_t end)
{
	if (p->run_is_wanted)
		ranges_add(&p->out->around, p->run_start, end);
	p->run_is_wanted = false;
}

/* The target edits the code of the clock hook (migrate/clocks) before cfs-pages places any page. */
static bool is_clock_hook(const struct proc_map *a)
{
	return a->end - a->start == AREAS_CLOCK_HOOK_BYTES && has_flag(a, "ex") &&
	       has_flag(a, "rr");
}

static void add_area(struct parser *p, const struct proc_map *a)
{
	uint64_t bytes = a->rss_bytes + a->swap_bytes;

	if (!p->run_start)
		p->run_start = a->start;
	p->out->has_aio |= starts_with(a->name, "/[aio]");
	if (has_flag(a, "um")) {
		p->out->is_being_filled = true;
		if (has_flag(a, "wf") || has_flag(a, "dc"))
			ranges_add(&p->out->uninherited, a->start, a->end);
	}
	/* userfaultfd refuses a droppable area. */
	if (!is_anonymous(a) || has_flag(a, "dp") || is_clock_hook(a)) {
		end_run(p, a->start);
		p->run_start = a->end;
		p->out->shared_bytes += is_shared_memory(a) ? bytes : 0;
	} else if (has_flag(a, "lo")) {
		p->out->locked_bytes += bytes;
	} else if (a->shared_bytes > SHARED_MIN && a->shared_bytes > bytes / SHARED_PART) {
		p->out->shared_bytes += bytes;
	} else if (bytes && !has_flag(a, "gd") && !has_flag(a, "wf") && !has_flag(a, "ss")) {
		ranges_add(&p->out->movable, a->start, a->end);
		p->out->movable_bytes += bytes;
		p->run_is_wanted = true;
	}
}

int areas_read(const char *smaps, struct areas *a)
{
	_cleanup_proc_maps_ struct proc_map map = proc_maps_open(smaps);
	struct parser p = { .out = a };

	while (proc_smaps_next(&map))
		add_area(&p, &map);
	end_run(&p, map.end);
	return a->movable.err || a->around.err || a->uninherited.err ? -ENOMEM : map.err;
}

void areas_release(struct areas *a)
{
	ranges_release(&a->movable);
	ranges_release(&a->around);
	ranges_release(&a->uninherited);
	*a = (struct areas){ 0 };
}
