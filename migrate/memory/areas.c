/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/areas.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"

/*
 * After a fork, CRIU makes parent and child share their equal pages again. Pages that travel
 * outside its images arrive once for each process, so a forking server would grow.
 */
#define SHARED_MIN (256u << 10)
#define SHARED_PART 8

struct area {
	uint64_t start, end;
	bool is_anonymous, is_shared_memory;
	uint64_t rss, swap, shared;
};

struct parser {
	struct areas *out;
	struct area area;
	uint64_t run_start; /* the end of the last area that was not anonymous */
	bool run_is_wanted;
};

int areas_load(pid_t pid, const char *name, char **ret_text)
{
	_cleanup_free_ char *text = NULL;
	char path[64];
	size_t size = 0;
	bool is_read;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	is_read = getdelim(&text, &size, 0, f) > 0 && !ferror(f);
	fclose(f);
	if (!is_read)
		return -ESRCH;
	*ret_text = TAKE_PTR(text);
	return 0;
}

static bool starts_with(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

static const char *skip_fields(const char *p, int nr)
{
	while (nr--) {
		p += strcspn(p, " \n");
		p += strspn(p, " ");
	}
	return p;
}

static void begin_area(struct parser *p, const char *line)
{
	const char *mode = skip_fields(line, 1), *name = skip_fields(line, 5);
	bool is_private = strcspn(mode, " \n") == 4 && mode[3] == 'p';
	char *rest;

	p->area = (struct area){ .start = strtoull(line, &rest, 16) };
	p->area.end = *rest ? strtoull(rest + 1, NULL, 16) : 0;
	p->area.is_anonymous = is_private && (*name == '\n' || starts_with(name, "[heap]") ||
					      starts_with(name, "[anon:"));
	p->area.is_shared_memory =
		!is_private && (starts_with(name, "/dev/zero") || starts_with(name, "/memfd:") ||
				starts_with(name, "/SYSV") || starts_with(name, "[anon_shmem:"));
	p->out->has_aio |= starts_with(name, "/[aio]");
	if (!p->run_start)
		p->run_start = p->area.start;
}

static bool has_flag(const char *line, const char *flag)
{
	return memmem(line, strcspn(line, "\n"), flag, strlen(flag));
}

static void end_run(struct parser *p, uint64_t end)
{
	if (p->run_is_wanted)
		ranges_add(&p->out->around, p->run_start, end);
	p->run_is_wanted = false;
}

/* The target edits the code of the clock hook (migrate/clocks) before cfs-pages places any page. */
static bool is_clock_hook(const struct area *a, const char *flags)
{
	return a->end - a->start == AREAS_CLOCK_HOOK_BYTES && has_flag(flags, " ex") &&
	       has_flag(flags, " rr");
}

static void end_area(struct parser *p, const char *flags)
{
	const struct area *a = &p->area;
	uint64_t bytes = a->rss + a->swap;

	if (has_flag(flags, " um")) {
		p->out->is_being_filled = true;
		if (has_flag(flags, " wf") || has_flag(flags, " dc"))
			ranges_add(&p->out->uninherited, a->start, a->end);
	}
	/* userfaultfd refuses a droppable area. */
	if (!a->is_anonymous || has_flag(flags, " dp") || is_clock_hook(a, flags)) {
		end_run(p, a->start);
		p->run_start = a->end;
		p->out->shared_bytes += a->is_shared_memory ? bytes : 0;
	} else if (has_flag(flags, " lo")) {
		p->out->locked_bytes += bytes;
	} else if (a->shared > SHARED_MIN && a->shared > bytes / SHARED_PART) {
		p->out->shared_bytes += bytes;
	} else if (bytes && !has_flag(flags, " gd") && !has_flag(flags, " wf") &&
		   !has_flag(flags, " ss")) {
		ranges_add(&p->out->movable, a->start, a->end);
		p->out->movable_bytes += bytes;
		p->run_is_wanted = true;
	}
}

static uint64_t bytes_of(const char *line, const char *key)
{
	return starts_with(line, key) ? strtoull(line + strlen(key), NULL, 10) << 10 : 0;
}

int areas_parse(const char *smaps, struct areas *a)
{
	struct parser p = { .out = a };

	for (const char *line = smaps, *end; (end = strchr(line, '\n')); line = end + 1) {
		if (*line < 'A' || *line > 'Z') {
			begin_area(&p, line);
		} else if (starts_with(line, "VmFlags:")) {
			end_area(&p, line);
		} else {
			p.area.rss += bytes_of(line, "Rss:");
			p.area.swap += bytes_of(line, "Swap:");
			p.area.shared += bytes_of(line, "Shared_Clean:");
			p.area.shared += bytes_of(line, "Shared_Dirty:");
		}
	}
	end_run(&p, p.area.end);
	return a->movable.err || a->around.err || a->uninherited.err ? -ENOMEM : 0;
}

void areas_release(struct areas *a)
{
	ranges_release(&a->movable);
	ranges_release(&a->around);
	ranges_release(&a->uninherited);
	*a = (struct areas){ 0 };
}
