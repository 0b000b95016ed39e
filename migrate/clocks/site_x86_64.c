/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/site.h"

#ifdef __x86_64__

#include <string.h>

#include "common/bytes.h"

enum { OP_MOVSXD = 0x63, OP_MOV = 0x89, OP_MOV_EAX = 0xb8, OP_CALL = 0xe8, OP_JUMP = 0xe9 };
enum { REX = 0x40, REX_B = 1, REX_R = 4, MOD_REGISTERS = 0xc0 };

static const uint8_t syscall_code[] = { 0x0f, 0x05 };

/* The length of a move from a register to another one than %rax; 0: CODE is something else. */
static size_t match_move(const uint8_t *code, size_t len)
{
	uint8_t rex = len && (code[0] & 0xf0) == REX ? code[0] : 0;
	size_t at = rex ? 1 : 0;

	if (len < at + 2 || code[at + 1] < MOD_REGISTERS)
		return 0;
	if (code[at] == OP_MOV && (rex & REX_B || code[at + 1] & 7))
		return at + 2;
	return code[at] == OP_MOVSXD && (rex & REX_R || code[at + 1] >> 3 & 7) ? at + 2 : 0;
}

size_t site_match(const uint8_t *code, size_t len, enum site_call call)
{
	size_t at = SITE_JUMP_LEN;

	if (len < SITE_MIN_LEN || code[0] != OP_MOV_EAX || get_le32(code + 1) != call)
		return 0;
	for (int i = 0; i < SITE_MOVES_MAX; i++)
		at += match_move(code + at, len - at);
	if (len - at < sizeof(syscall_code) ||
	    memcmp(code + at, syscall_code, sizeof(syscall_code)))
		return 0;
	return at + sizeof(syscall_code);
}

size_t site_match_proxy(const uint8_t code[SITE_PROXY_LEN])
{
	/* movabs $FUNCTION, %rax; jmp *%rax; int3 ... */
	static const uint8_t movabs[] = { 0x48, 0xb8 }, jump[] = { 0xff, 0xe0, 0xcc, 0xcc, 0xcc };
	enum { JUMP_AT = sizeof(movabs) + sizeof(uint64_t) };

	if (memcmp(code, movabs, sizeof(movabs)) || memcmp(code + JUMP_AT, jump, sizeof(jump)))
		return 0;
	return JUMP_AT;
}

uint64_t site_jump_target(const struct site *site)
{
	int64_t distance = (int32_t)get_le32(site->code + 1);

	return site->code[0] == OP_JUMP ? site->address + SITE_JUMP_LEN + (uint64_t)distance : 0;
}

void site_make_jump(uint64_t from, uint64_t to, uint8_t ret_code[SITE_JUMP_LEN])
{
	ret_code[0] = OP_JUMP;
	put_le32(ret_code + 1, (uint32_t)(to - from - SITE_JUMP_LEN));
}

void site_make_trampoline(const struct site *site, uint64_t at, uint64_t entry,
			  uint8_t ret_code[HOOK_TRAMPOLINE_SIZE])
{
	/* lea -128(%rsp), %rsp, and back: the function may have data below its stack pointer. */
	static const uint8_t skip_red_zone[] = { 0x48, 0x8d, 0x64, 0x24, 0x80 };
	static const uint8_t restore_stack[] = { 0x48, 0x8d, 0xa4, 0x24, 0x80, 0, 0, 0 };
	uint8_t *p = memset(ret_code, 0, HOOK_TRAMPOLINE_SIZE);

	p = mempcpy(p, site->code, site->len - sizeof(syscall_code));
	p = mempcpy(p, skip_red_zone, sizeof(skip_red_zone));
	site_make_jump(at + (uint64_t)(p - ret_code), entry, p);
	*p = OP_CALL;
	p = mempcpy(p + SITE_JUMP_LEN, restore_stack, sizeof(restore_stack));
	site_make_jump(at + (uint64_t)(p - ret_code), site->address + site->len, p);
}

#endif
