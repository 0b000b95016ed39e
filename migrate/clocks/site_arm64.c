/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/site.h"

#ifdef __aarch64__

#include <stdbool.h>
#include <string.h>

#include "common/bytes.h"

#define OP_SVC 0xd4000001u
#define OP_B 0x14000000u
#define OP_BL 0x94000000u
#define OP_MOV_NUMBER 0x52800000u
#define OP_MOV_REGISTER 0x2a0003e0u
#define OP_SXTW 0x93407c00u
#define OP_PUSH_X30 0xf81f0ffeu
#define OP_POP_X30 0xf84107feu
#define OP_LDR_X16 0x58000050u /* from behind the next instruction */
#define OP_BR_X16 0xd61f0200u

#define FIELD_WIDE 0x80000000u
#define FIELD_DISTANCE 0x03ffffffu
#define FIELD_RD 0x1fu
#define FIELD_RN (FIELD_RD << 5)
#define FIELD_RM (FIELD_RD << 16)

enum { OP_LEN = 4, X8 = 8 };

/* Is OP a move from a register to another one than x8? */
static bool is_move(uint32_t op)
{
	if ((op & FIELD_RD) == X8)
		return false;
	return (op & ~(FIELD_WIDE | FIELD_RM | FIELD_RD)) == OP_MOV_REGISTER ||
	       (op & ~(FIELD_RN | FIELD_RD)) == OP_SXTW;
}

size_t site_match(const uint8_t *code, size_t len, enum site_call call)
{
	if (len < SITE_MIN_LEN ||
	    (get_le32(code) & ~FIELD_WIDE) != (OP_MOV_NUMBER | call << 5 | X8))
		return 0;
	for (size_t i = 0, at = OP_LEN; i <= SITE_MOVES_MAX && at + OP_LEN <= len;
	     i++, at += OP_LEN)
		if (!is_move(get_le32(code + at)))
			return get_le32(code + at) == OP_SVC ? at + OP_LEN : 0;
	return 0;
}

size_t site_match_proxy(const uint8_t code[SITE_PROXY_LEN])
{
	return get_le32(code) == OP_LDR_X16 && get_le32(code + OP_LEN) == OP_BR_X16 ? OP_LEN : 0;
}

uint64_t site_jump_target(const struct site *site)
{
	uint32_t op = get_le32(site->code);
	int64_t distance = (int32_t)(op << 6) >> 6;

	return (op & ~FIELD_DISTANCE) == OP_B ? site->address + (uint64_t)distance * OP_LEN : 0;
}

static uint32_t branch(uint32_t op, uint64_t from, uint64_t to)
{
	return op | ((to - from) / OP_LEN & FIELD_DISTANCE);
}

void site_make_jump(uint64_t from, uint64_t to, uint8_t ret_code[SITE_JUMP_LEN])
{
	put_le32(ret_code, branch(OP_B, from, to));
}

void site_make_trampoline(const struct site *site, uint64_t at, uint64_t entry,
			  uint8_t ret_code[HOOK_TRAMPOLINE_SIZE])
{
	const size_t kept = site->len - OP_LEN;
	const uint32_t call[] = {
		OP_PUSH_X30,
		branch(OP_BL, at + kept + OP_LEN, entry),
		OP_POP_X30,
		branch(OP_B, at + kept + 3 * OP_LEN, site->address + site->len),
	};

	memset(ret_code, 0, HOOK_TRAMPOLINE_SIZE);
	memcpy(ret_code, site->code, kept);
	memcpy(ret_code + kept, call, sizeof(call));
}

#endif
