/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/hook_reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/text_file.h"
#include "migrate/clocks/hook.h"
#include "migrate/clocks/site.h"
#include "migrate/clocks/symbols.h"
#include "migrate/dump/image_edit.h"
#include "migrate/images.pb-c.h"
#include "migrate/process/tree.h"

/* Bits of vma_entry.status. CRIU lists guard regions behind all mappings. */
enum { VMA_REGULAR = 1 << 0, VMA_ANON_PRIVATE = 1 << 9, VMA_GUARD = 1 << 16 };

static bool has_opted_out(pid_t pid)
{
	TEXT_FILE_FOREACH(PROC_PATH("%d/environ", pid), 0, f)
		if (!strcmp(f.line, "CFS_CLOCK_HOOK=0"))
			return true;
	return false;
}

static bool has_cpu_timer(pid_t pid)
{
	long id;

	TEXT_FILE_FOREACH(PROC_PATH("%d/timers", pid), '\n', f)
		if (sscanf(f.line, "ClockID: %ld", &id) == 1 &&
		    (id < 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID))
			return true;
	return false;
}

static int add_mapping(MmEntry *mm, uint64_t start, uint64_t size, uint32_t prot, int advice)
{
	VmaEntry *vma = ARRAY_RESERVE(mm->vmas, mm->n_vmas + 1) ? NULL : malloc(sizeof(*vma));
	VmaEntry **all = mm->vmas;
	size_t at = 0;

	if (!vma)
		return -ENOMEM;
	vma_entry__init(vma);
	vma->start = start;
	vma->end = start + size;
	vma->prot = prot;
	vma->flags = MAP_PRIVATE | MAP_ANONYMOUS;
	vma->status = VMA_REGULAR | VMA_ANON_PRIVATE;
	vma->fd = -1;
	vma->has_madv = true;
	vma->madv = UINT64_C(1) << advice;
	while (at < mm->n_vmas && all[at]->start < start && !(all[at]->status & VMA_GUARD))
		at++;
	for (size_t i = mm->n_vmas++; i > at; i--)
		all[i] = all[i - 1];
	all[at] = vma;
	return 0;
}

/* MADV_RANDOM keeps the code from merging with a neighbour, and marks it for memory/areas.c. */
static int add_hook(void *ctx, ProtobufCMessage *msg)
{
	uint64_t code = *(uint64_t *)ctx, table = code + HOOK_CODE_SIZE;
	MmEntry *mm = (MmEntry *)msg;
	int r = add_mapping(mm, code, HOOK_CODE_SIZE, PROT_READ | PROT_EXEC, MADV_RANDOM);

	r = r ? r : add_mapping(mm, table, HOOK_TABLE_SIZE, PROT_READ, MADV_WIPEONFORK);
	return r ? r : 1;
}

/* The two libraries share one hook if it is in reach of both. */
static int add_hooks(const char *dir, pid_t id, const struct space *s)
{
	const uint64_t libraries[] = { MAX(s->vdso, s->libc), MIN(s->vdso, s->libc) };
	uint64_t added = 0;
	char name[32];
	int r = 0;

	snprintf(name, sizeof(name), "mm-%d.img", id);
	for (int i = 0; i < 2 && libraries[i] && !r; i++) {
		if (space_is_in_reach(libraries[i], added) || space_find_hook(s, libraries[i]))
			continue;
		added = space_find_gap(s, libraries[i]);
		if (added)
			r = image_edit(dir, name, &mm_entry__descriptor, add_hook, &added);
	}
	return r;
}

/* Returns the thread's program counter, or NULL. RET_CALL: the register for a call's number. */
static uint64_t *find_registers(const CoreEntry *core, uint64_t *ret_call)
{
	if (core->thread_info) {
		*ret_call = core->thread_info->gpregs->ax;
		return &core->thread_info->gpregs->ip;
	}
	if (!core->ti_aarch64 || core->ti_aarch64->gpregs->n_regs <= 8)
		return NULL;
	*ret_call = core->ti_aarch64->gpregs->regs[8];
	return &core->ti_aarch64->gpregs->pc;
}

/* A thread that was stopped between a site's `mov` and `syscall` would pass by the hook. */
static int rewind_thread(void *ctx, ProtobufCMessage *msg)
{
	uint64_t call, *pc = find_registers((CoreEntry *)msg, &call);
	uint8_t code[SITE_MIN_LEN];

	if (!pc || (call != SITE_CLOCK_GETTIME && call != SITE_GETRUSAGE && call != SITE_TIMES))
		return 0;
	if (space_read(ctx, *pc - SITE_JUMP_LEN, code, sizeof(code)) ||
	    !site_match(code, sizeof(code), (enum site_call)call))
		return 0;
	*pc -= SITE_JUMP_LEN;
	return 1;
}

static bool wants_hook(const struct space *s, pid_t pid)
{
	struct symbols lib;

	if (symbols_open(&lib, s, s->vdso) && symbols_open(&lib, s, s->libc))
		return false;
	return space_find_hook(s, s->vdso) || !has_opted_out(pid);
}

int hook_reserve(const char *dir, struct sample *process, size_t nr_threads)
{
	__attribute__((cleanup(space_release))) struct space s = { .mem = -1 };
	int r = space_open(&s, process->local_id);

	if (r == -ESRCH)
		return 0; /* a zombie */
	if (r || !wants_hook(&s, process->local_id))
		return r;
	process->flags |= SAMPLE_HOOK;
	if (has_cpu_timer(process->local_id))
		process->flags |= SAMPLE_CPU_TIMER;
	r = add_hooks(dir, process->id, &s);
	for (size_t i = 1; i <= nr_threads && !r; i++) {
		char name[32];

		snprintf(name, sizeof(name), "core-%d.img", process[i].id);
		r = image_edit(dir, name, &core_entry__descriptor, rewind_thread, &s);
	}
	return r;
}
