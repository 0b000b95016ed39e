/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each step writes only what earlier steps have made safe: code, table, trampoline, jump. */
#include "migrate/clocks/hook_install.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/clocks/site.h"
#include "migrate/clocks/symbols.h"

#define SCAN_MAX 16384

struct hook {
	const struct space *space;
	uint64_t address;
	uint8_t page[HOOK_CODE_SIZE];
};

static int update_table(const struct hook *h, const struct clock_move *move)
{
	_cleanup_free_ struct hook_table *old = malloc(sizeof(*old)), *new = malloc(sizeof(*new));
	uint64_t at = h->address + HOOK_CODE_SIZE;
	int r = old && new ? space_read(h->space, at, old, HOOK_THREADS) : -ENOMEM;

	if (r)
		return r;
	old->nr_threads = MIN(old->nr_threads, HOOK_THREADS_MAX);
	r = space_read(h->space, at + HOOK_THREADS, old->threads, old->nr_threads * HOOK_ROW_SIZE);
	if (r)
		return r;
	offsets_advance(move, old, new);
	return space_write(h->space, at, new, HOOK_THREADS + new->nr_threads *HOOK_ROW_SIZE);
}

/* Makes H the hook for LIBRARY, and fills it unless it was the hook of the previous library. */
static int prepare(struct hook *h, uint64_t library, const struct clock_move *move)
{
	uint64_t address = space_find_hook(h->space, library);
	int r;

	if (!address || address == h->address)
		return address ? 0 : -EADDRNOTAVAIL;
	h->address = address;
	r = space_read(h->space, address, h->page, sizeof(h->page));
	if (!r && !h->page[HOOK_SIGNATURE])
		r = space_write(h->space, address, hook_code, sizeof(hook_code));
	r = r ? r : update_table(h, move);
	if (r)
		h->address = 0;
	return r;
}

static int write_jump(const struct hook *h, uint64_t from, uint64_t to)
{
	uint8_t jump[SITE_JUMP_LEN];
	int r;

	if (!space_is_in_reach(from, h->address) || space_code_len(h->space, from) < sizeof(jump))
		return -ENOEXEC;
	/* The jump can span two pages. Copy both first, so that it cannot be written in part. */
	r = space_read(h->space, from, jump, sizeof(jump));
	r = r ? r : space_write(h->space, from, jump, sizeof(jump));
	site_make_jump(from, to, jump);
	return r ? r : space_write(h->space, from, jump, sizeof(jump));
}

/* A thread may be inside a trampoline, so one is reused only for the very same code. */
static int divert_site(struct hook *h, const struct site *site, unsigned entry)
{
	for (size_t at = HOOK_TRAMPOLINES; at < HOOK_CODE_SIZE; at += HOOK_TRAMPOLINE_SIZE) {
		uint8_t code[HOOK_TRAMPOLINE_SIZE];
		int r;

		site_make_trampoline(site, h->address + at, h->address + entry, code);
		if (h->page[at] && memcmp(h->page + at, code, sizeof(code)))
			continue;
		memcpy(h->page + at, code, sizeof(code));
		r = space_write(h->space, h->address + at, code, sizeof(code));
		return r ? r : write_jump(h, site->address, h->address + at);
	}
	return -EADDRNOTAVAIL;
}

static bool is_diverted(const struct hook *h, const struct site *site)
{
	return site_jump_target(site) - h->address < HOOK_CODE_SIZE;
}

/* Leads all sites of CALL in F to ENTRY. -ENOEXEC: there is none. */
static int divert(struct hook *h, struct function f, enum site_call call, unsigned entry)
{
	uint8_t code[SCAN_MAX];
	size_t len = MIN(f.size, sizeof(code));
	int r = space_read(h->space, f.address, code, len);
	bool found = false;

	for (size_t i = 0; i + SITE_MIN_LEN <= len && !r; i += SITE_ALIGN) {
		struct site site = { f.address + i, code + i, site_match(code + i, len - i, call) };

		found |= site.len || is_diverted(h, &site);
		if (site.len)
			r = divert_site(h, &site, entry);
	}
	return r || found ? r : -ENOEXEC;
}

static int hook_vdso(struct hook *h, const struct symbols *vdso)
{
	uint8_t code[SITE_PROXY_LEN];
	size_t jump_at;
	struct function f;
	int r = symbols_find(vdso, SITE_VDSO_FUNCTION, &f);

	r = r ? r : space_read(h->space, f.address, code, sizeof(code));
	if (r)
		return r;
	jump_at = site_match_proxy(code);
	if (jump_at)
		return write_jump(h, f.address + jump_at, h->address + HOOK_PROXY);
	/* The system call can be in a function without a symbol. */
	f = (struct function){ vdso->base, space_code_len(h->space, vdso->base) };
	return divert(h, f, SITE_CLOCK_GETTIME, HOOK_CLOCK_GETTIME);
}

static int hook_libc(struct hook *h, const struct symbols *libc)
{
	struct function f;
	int r = symbols_find(libc, "getrusage", &f);

	r = r ? r : divert(h, f, SITE_GETRUSAGE, HOOK_GETRUSAGE);
	r = r ? r : symbols_find(libc, "times", &f);
	return r ? r : divert(h, f, SITE_TIMES, HOOK_TIMES);
}

static int hook_library(struct hook *h, uint64_t base, const struct clock_move *move,
			int (*divert_calls)(struct hook *h, const struct symbols *lib))
{
	struct symbols lib;
	int r = symbols_open(&lib, h->space, base);

	r = r ? r : prepare(h, base, move);
	return r ? r : divert_calls(h, &lib);
}

int hook_install(const struct clock_move *move)
{
	__attribute__((cleanup(space_release))) struct space s = { .mem = -1 };
	struct hook h = { .space = &s };
	struct proc_stat st;
	int r = space_open(&s, move->copy->local_id), libc_error;

	r = r ? r : proc_stat_read(move->copy->local_id, &st);
	if (r)
		return r;
	if (st.start_ticks != move->copy->start_ticks)
		return -ESRCH; /* the move was aborted, and another process has the pid */
	r = hook_library(&h, s.vdso, move, hook_vdso);
	libc_error = s.libc ? hook_library(&h, s.libc, move, hook_libc) : 0;
	return r ? r : libc_error;
}

const char *hook_strerror(int error)
{
	switch (error) {
	case -ENOEXEC:
		return "CFS does not recognize the code of its vDSO or C library";
	case -EADDRNOTAVAIL:
		return "it has no free addresses near its vDSO or C library";
	case -EACCES:
		return "the kernel refuses writes to its code (see the boot parameter "
		       "proc_mem.force_override)";
	default:
		return strerror(-error);
	}
}
