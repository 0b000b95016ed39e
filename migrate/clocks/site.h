/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Call sites in machine code: an instruction that loads the call's number, up to three moves to
 * other registers, and `syscall` or `svc`. A jump replaces exactly the first instruction, so a
 * thread or a signal frame that points into a site stays valid. Pure. There is one implementation
 * for each architecture.
 */
#ifndef CFS_MIGRATE_CLOCKS_SITE_H
#define CFS_MIGRATE_CLOCKS_SITE_H

#include <elf.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>

#include "migrate/clocks/hook.h"

#ifdef __aarch64__
#define SITE_MACHINE EM_AARCH64
#define SITE_VDSO_FUNCTION "__kernel_clock_gettime"
#define SITE_ALIGN 4
#define SITE_JUMP_LEN 4
#define SITE_MIN_LEN 8
#define SITE_REACH (UINT64_C(120) << 20)
#else
#define SITE_MACHINE EM_X86_64
#define SITE_VDSO_FUNCTION "__vdso_clock_gettime"
#define SITE_ALIGN 1
#define SITE_JUMP_LEN 5
#define SITE_MIN_LEN 7
#define SITE_REACH (UINT64_C(1) << 30)
#endif
#define SITE_MOVES_MAX 3
#define SITE_PROXY_LEN 15

enum site_call {
	SITE_GETRUSAGE = SYS_getrusage,
	SITE_TIMES = SYS_times,
	SITE_CLOCK_GETTIME = SYS_clock_gettime,
};

struct site {
	uint64_t address;
	const uint8_t *code;
	size_t len;
};

/* The length of the site of CALL at the start of CODE; 0: there is none. */
size_t site_match(const uint8_t *code, size_t len, enum site_call call);
/* The offset of the jump in a function of CRIU's proxy of a vDSO; 0: CODE is something else. */
size_t site_match_proxy(const uint8_t code[SITE_PROXY_LEN]);
/* Where the jump at the start of SITE leads; 0: there is none. */
uint64_t site_jump_target(const struct site *site);
void site_make_jump(uint64_t from, uint64_t to, uint8_t ret_code[SITE_JUMP_LEN]);
/* Code for the address AT that does what SITE does, but calls ENTRY instead of the kernel. */
void site_make_trampoline(const struct site *site, uint64_t at, uint64_t entry,
			  uint8_t ret_code[HOOK_TRAMPOLINE_SIZE]);

#endif
