/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/space.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/process/proc_maps.h"
#include "migrate/clocks/site.h"
#include "migrate/memory/areas.h"

#ifdef __aarch64__
#define USER_END (UINT64_C(1) << 48)
#else
#define USER_END UINT64_C(0x7ffffffff000)
#endif
#define MARGIN PAGE_BYTES /* stays free on both sides of a hook */
#define STACK_GAP_MIN (UINT64_C(64) << 20)

_Static_assert(HOOK_CODE_SIZE == AREAS_CLOCK_HOOK_BYTES, "pre-copy must recognize the hook");

static bool is_libc(const char *path)
{
	const char *name = strrchr(path, '/');

	return name && (strstr(name, "libc.so.6") || strstr(name, "/libc-2."));
}

int space_read_maps(struct space *s, const char *maps)
{
	_cleanup_proc_maps_ struct proc_map map = proc_maps_open(maps);

	while (proc_maps_next(&map)) {
		struct mapping m = { map.start, map.end };

		strcpy(m.mode, map.mode);
		snprintf(m.name, sizeof(m.name), "%s", map.name);
		/* The code is in the first or the second mapping of a loaded library. */
		if (!strcmp(map.mode, "r-xp") && is_libc(map.name))
			s->libc = map.start - map.offset;
		if (map.end <= USER_END && ARRAY_ADD(s->v, s->nr, m))
			return -ENOMEM;
	}
	return map.err;
}

/* After a move to another kernel, the process calls CRIU's proxy and not the mapping [vdso]. */
static int find_vdso(struct space *s, pid_t pid)
{
	_cleanup_close_ int fd = open(PROC_PATH("%d/auxv", pid), O_RDONLY | O_CLOEXEC);
	Elf64_auxv_t auxv[64] = { 0 };

	if (fd < 0 || read(fd, auxv, sizeof(auxv)) < 0)
		return -errno;
	for (size_t i = 0; i < ARRAY_LEN(auxv); i++)
		if (auxv[i].a_type == AT_SYSINFO_EHDR && space_code_len(s, auxv[i].a_un.a_val))
			s->vdso = auxv[i].a_un.a_val;
	return 0;
}

int space_open(struct space *s, pid_t pid)
{
	*s = (struct space){ .mem = open(PROC_PATH("%d/mem", pid), O_RDWR | O_CLOEXEC) };
	if (s->mem < 0)
		return -errno;
	return space_read_maps(s, PROC_PATH("%d/maps", pid)) ?: find_vdso(s, pid);
}

void space_release(struct space *s)
{
	cleanup_close_p(&s->mem);
	free(s->v);
}

int space_read(const struct space *s, uint64_t address, void *buf, size_t len)
{
	return pread(s->mem, buf, len, (off_t)address) == (ssize_t)len ? 0 : -EIO;
}

int space_write(const struct space *s, uint64_t address, const void *buf, size_t len)
{
	return pwrite(s->mem, buf, len, (off_t)address) == (ssize_t)len ? 0 : -EACCES;
}

uint64_t space_code_len(const struct space *s, uint64_t address)
{
	for (const struct mapping *m = s->v; m < s->v + s->nr; m++)
		if (m->start <= address && address < m->end)
			return strcmp(m->mode, "r-xp") ? 0 : m->end - address;
	return 0;
}

bool space_is_in_reach(uint64_t library, uint64_t hook)
{
	return hook > library && hook - library < SITE_REACH;
}

static bool is_anonymous(const struct mapping *m, const char *mode, uint64_t size)
{
	return m->end - m->start == size && !*m->name && !strcmp(m->mode, mode);
}

static bool is_hook(const struct space *s, const struct mapping *code, const struct mapping *table)
{
	static const uint8_t empty[HOOK_CODE_SIZE];
	uint8_t page[HOOK_CODE_SIZE];

	if (!is_anonymous(code, "r-xp", HOOK_CODE_SIZE) || code->end != table->start ||
	    !is_anonymous(table, "r--p", HOOK_TABLE_SIZE) ||
	    space_read(s, code->start, page, sizeof(page)))
		return false;
	return !memcmp(page, empty, sizeof(page)) ||
	       !memcmp(page + HOOK_SIGNATURE, hook_code + HOOK_SIGNATURE,
		       HOOK_TRAMPOLINES - HOOK_SIGNATURE);
}

uint64_t space_find_hook(const struct space *s, uint64_t library)
{
	for (size_t i = 0; library && i + 1 < s->nr; i++)
		if (space_is_in_reach(library, s->v[i].start) && is_hook(s, &s->v[i], &s->v[i + 1]))
			return s->v[i].start;
	return 0;
}

/*
 * A program may have unmapped a range in order to map it again. So this takes the largest gap
 * above the library, which is normally the one above all that mmap(2) has handed out.
 */
uint64_t space_find_gap(const struct space *s, uint64_t library)
{
	static const struct mapping top = { .start = USER_END, .name = "" };
	uint64_t best = 0, best_size = HOOK_CODE_SIZE + HOOK_TABLE_SIZE + 2 * MARGIN;

	for (size_t i = 0; i < s->nr; i++) {
		const struct mapping *below = &s->v[i], *above = i + 1 < s->nr ? below + 1 : &top;
		uint64_t size = above->start - below->end;

		if (size < best_size || !space_is_in_reach(library, below->end + MARGIN) ||
		    !strcmp(below->name, "[heap]") ||
		    (!strcmp(above->name, "[stack]") && size < STACK_GAP_MIN))
			continue;
		best = below->end + MARGIN;
		best_size = size;
	}
	return best;
}
