/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The code of the clock hook (hook.h) for arm64. It has the steps of hook_code_x86_64.S.
 *
 * Each entry point stands in for an `svc` instruction, and so changes only x0: not even the flags.
 * Within it, x2 is the first argument, x3 the table, x4 its generation and x5 a row.
 */
#include "migrate/clocks/hook.h"

#include <asm/unistd.h>

	.section .note.GNU-stack, "", %progbits
	.section .rodata
	.balign 4
	.globl hook_code
	.hidden hook_code
hook_code:
.Lcode:

/* Saves the registers and makes the call. The label 1 repeats it. */
.macro enter number
	stp x2, x3, [sp, -80]!
	stp x4, x5, [sp, 16]
	stp x6, x7, [sp, 32]
	stp x8, x9, [sp, 48]
	mrs x2, nzcv
	stp x2, x30, [sp, 64]
	mov x2, x0
	adr x3, .Lcode + HOOK_CODE_SIZE
1:	ldr x4, [x3, HOOK_GENERATION]
	mov x0, x2
	mov x8, \number
	svc 0
.endm

.macro repeat_if_moved
	ldr x6, [x3, HOOK_GENERATION]
	cmp x4, x6
	b.ne 1b
.endm

.macro set_units per_second
	movz x7, \per_second & 0xffff
	movk x7, \per_second >> 16, lsl 16
.endm

/* The function clock_gettime in CRIU's proxy of a vDSO. x16: that function in the real vDSO. */
	.org HOOK_PROXY
	cmp w0, CLOCK_THREAD
	b.gt 1f
	cmp w0, CLOCK_PROCESS
	b.hs .Lclock_gettime /* unsigned, so negative ids too */
1:	br x16

/* w0: the clock; x1: a struct timespec */
	.org HOOK_CLOCK_GETTIME
.Lclock_gettime:
	enter __NR_clock_gettime
	cbnz x0, .Lreturn
	add x5, x3, HOOK_PROCESS
	cmp w2, CLOCK_PROCESS
	b.eq 3f
	cmp w2, CLOCK_THREAD
	b.eq 2f
	tbz w2, 31, .Lreturn
	mvn w0, w2, asr 3
	and w6, w2, 7
	cmp w6, KIND_THREAD
	b.eq 2f
	cmp w6, KIND_PROCESS
	b.ne .Lreturn_zero
	cbz w0, 3f
	ldr w6, [x5]
	cmp w0, w6
	b.eq 3f
	b 4f
2:	bl .Lfind_thread
3:	set_units 1000000000
	mov x9, x1
	ldr x6, [x5, HOOK_ROW_RUN]
	bl .Ladd_time
4:	repeat_if_moved
	b .Lreturn_zero

/* w0: whose usage; x1: a struct rusage, which begins with two struct timeval */
	.org HOOK_GETRUSAGE
	enter __NR_getrusage
	cbnz x0, .Lreturn
	add x5, x3, HOOK_PROCESS
	cbz w2, 2f
	add x5, x3, HOOK_CHILDREN
	cmp w2, RUSAGE_CHILDREN
	b.eq 2f
	cmp w2, RUSAGE_THREAD
	b.ne .Lreturn
	bl .Lfind_thread
2:	set_units 1000000
	mov x9, x1
	ldr x6, [x5, HOOK_ROW_USER]
	bl .Ladd_time
	add x9, x1, 16
	ldr x6, [x5, HOOK_ROW_SYSTEM]
	bl .Ladd_time
	repeat_if_moved
	b .Lreturn_zero

/* x0: a struct tms, or NULL */
	.org HOOK_TIMES
	enter __NR_times
	cmn x0, 4095
	b.hs .Lreturn
	cbz x2, .Lreturn
	.irp member, 0, 8, 16, 24
	ldr x6, [x3, HOOK_TICKS + \member]
	ldr x7, [x2, \member]
	add x7, x7, x6
	str x7, [x2, \member]
	.endr
	repeat_if_moved
	b .Lreturn

.Lreturn_zero:
	mov x0, 0
.Lreturn:
	ldp x2, x30, [sp, 64]
	msr nzcv, x2
	ldp x8, x9, [sp, 48]
	ldp x6, x7, [sp, 32]
	ldp x4, x5, [sp, 16]
	ldp x2, x3, [sp], 80
	ret

/* Points x5 at the row of the thread w0 (0: the caller), or at a row of zeros. */
.Lfind_thread:
	cbnz w0, 1f
	ldr x6, [x3, HOOK_MAY_GETTID]
	cbz x6, 3f
	mov x8, __NR_gettid
	svc 0
1:	ldr x7, [x3, HOOK_NR_THREADS]
	add x5, x3, HOOK_THREADS - HOOK_ROW_SIZE
2:	subs x7, x7, 1
	b.lo 3f
	ldr w6, [x5, HOOK_ROW_SIZE]!
	cmp w0, w6
	b.ne 2b
	ret
3:	add x5, x3, HOOK_NONE
	ret

/* Adds x6 units to the seconds and units at x9, but stops at 0. A second has x7 units. */
.Ladd_time:
	ldp x0, x8, [x9]
	madd x0, x0, x7, x8
	adds x0, x0, x6
	csel x0, x0, xzr, pl
	udiv x6, x0, x7
	msub x8, x6, x7, x0
	stp x6, x8, [x9]
	ret

	.org HOOK_SIGNATURE
	.ascii "CFS clock hook 1"
	.org HOOK_TRAMPOLINES
