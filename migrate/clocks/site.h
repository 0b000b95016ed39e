/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Call sites in x86-64 code: `mov $NR, %eax`, up to three moves between other registers, and
 * `syscall`. A jump replaces exactly the first instruction, so a thread or a signal frame that
 * points into a site stays valid. Pure.
 */
#ifndef CFS_MIGRATE_CLOCKS_SITE_H
#define CFS_MIGRATE_CLOCKS_SITE_H

#include <stddef.h>
#include <stdint.h>

#include "migrate/clocks/hook.h"

#define SITE_JUMP_OPCODE 0xe9
#define SITE_JUMP_LEN 5
#define SITE_MIN_LEN 7

/* The numbers on x86-64. */
enum site_call { SITE_GETRUSAGE = 98, SITE_TIMES = 100, SITE_CLOCK_GETTIME = 228 };

struct site {
	uint64_t address;
	const uint8_t *code;
	size_t len;
};

/* The length of the site of CALL at the start of CODE; 0: there is none. */
size_t site_match(const uint8_t *code, size_t len, enum site_call call);
void site_make_jump(uint64_t from, uint64_t to, uint8_t ret_code[SITE_JUMP_LEN]);
/* Code for the address AT that does what SITE does, but calls ENTRY instead of the kernel. */
void site_make_trampoline(const struct site *site, uint64_t at, uint64_t entry,
			  uint8_t ret_code[HOOK_TRAMPOLINE_SIZE]);

#endif
