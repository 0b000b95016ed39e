/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The code of the clock hook (hook.h). cfs-migrated only copies it.
 *
 * Each entry point stands in for a `syscall` instruction, and so changes only %rax, %rcx, %r11 and
 * the flags. It makes the call, and adds offsets to the result if the kernel has written one. If
 * the process moves in between, the result and the offsets do not match, and it calls again.
 */
#include "migrate/clocks/hook.h"

#include <asm/unistd.h>
#include <cet.h>

	.section .note.GNU-stack, "", %progbits
	.section .rodata
	.globl hook_code
	.hidden hook_code
hook_code:
.Lcode:

#define TABLE(offset) (.Lcode + HOOK_CODE_SIZE + offset)(%rip)

.macro save_registers
	push %rdx
	push %r8
	push %r9
.endm

/* The function clock_gettime in CRIU's proxy of a vDSO. %rax: that function in the real vDSO. */
	.org HOOK_PROXY
	cmp $CLOCK_THREAD, %edi
	jg 1f
	cmp $CLOCK_PROCESS, %edi
	jae .Lclock_gettime /* unsigned, so negative ids too */
1:	jmp *%rax

/* %edi: the clock; %rsi: a struct timespec */
	.org HOOK_CLOCK_GETTIME
.Lclock_gettime:
	save_registers
1:	mov TABLE(HOOK_GENERATION), %r8
	mov $__NR_clock_gettime, %eax
	syscall
	test %rax, %rax
	jnz .Lreturn
	lea TABLE(HOOK_PROCESS), %r9
	cmp $CLOCK_PROCESS, %edi
	je 3f
	cmp $CLOCK_THREAD, %edi
	je 2f
	test %edi, %edi
	jns .Lreturn
	mov %edi, %eax
	sar $3, %eax
	not %eax
	mov %edi, %ecx
	and $7, %ecx
	cmp $KIND_THREAD, %ecx
	je 2f
	cmp $KIND_PROCESS, %ecx
	jne .Lreturn_zero
	test %eax, %eax
	jz 3f
	cmp (%r9), %eax
	je 3f
	jmp 4f
2:	call .Lfind_thread
3:	mov $1000000000, %ecx
	mov %rsi, %r11
	mov HOOK_ROW_RUN(%r9), %rdx
	call .Ladd_time
4:	cmp TABLE(HOOK_GENERATION), %r8
	jne 1b
	jmp .Lreturn_zero

/* %edi: whose usage; %rsi: a struct rusage, which begins with two struct timeval */
	.org HOOK_GETRUSAGE
	save_registers
1:	mov TABLE(HOOK_GENERATION), %r8
	mov $__NR_getrusage, %eax
	syscall
	test %rax, %rax
	jnz .Lreturn
	lea TABLE(HOOK_PROCESS), %r9
	test %edi, %edi
	jz 2f
	lea TABLE(HOOK_CHILDREN), %r9
	cmp $RUSAGE_CHILDREN, %edi
	je 2f
	cmp $RUSAGE_THREAD, %edi
	jne .Lreturn
	call .Lfind_thread
2:	mov $1000000, %ecx
	mov %rsi, %r11
	mov HOOK_ROW_USER(%r9), %rdx
	call .Ladd_time
	lea 16(%rsi), %r11
	mov HOOK_ROW_SYSTEM(%r9), %rdx
	call .Ladd_time
	cmp TABLE(HOOK_GENERATION), %r8
	jne 1b
	jmp .Lreturn_zero

/* %rdi: a struct tms, or NULL */
	.org HOOK_TIMES
	save_registers
1:	mov TABLE(HOOK_GENERATION), %r8
	mov $__NR_times, %eax
	syscall
	cmp $-4095, %rax
	jae .Lreturn
	test %rdi, %rdi
	jz .Lreturn
	.irp member, 0, 8, 16, 24
	mov TABLE(HOOK_TICKS + \member), %rdx
	add %rdx, \member(%rdi)
	.endr
	cmp TABLE(HOOK_GENERATION), %r8
	jne 1b
	jmp .Lreturn

.Lreturn_zero:
	xor %eax, %eax
.Lreturn:
	pop %r9
	pop %r8
	pop %rdx
	ret

/* Points %r9 at the row of the thread %eax (0: the caller), or at a row of zeros. */
.Lfind_thread:
	test %eax, %eax
	jnz 1f
	cmp TABLE(HOOK_MAY_GETTID), %eax
	je 3f
	mov $__NR_gettid, %eax
	syscall
1:	mov TABLE(HOOK_NR_THREADS), %rcx
	lea TABLE(HOOK_THREADS - HOOK_ROW_SIZE), %r9
2:	sub $1, %rcx
	jb 3f
	add $HOOK_ROW_SIZE, %r9
	cmp (%r9), %eax
	jne 2b
	ret
3:	lea TABLE(HOOK_NONE), %r9
	ret

/* Adds %rdx units to the seconds and units at %r11, but stops at 0. A second has %rcx units. */
.Ladd_time:
	mov (%r11), %rax
	imul %rcx, %rax
	add 8(%r11), %rax
	add %rdx, %rax
	jns 1f
	xor %eax, %eax
1:	xor %edx, %edx
	div %rcx
	mov %rax, (%r11)
	mov %rdx, 8(%r11)
	ret

	.org HOOK_SIGNATURE
	.ascii "CFS clock hook 1"
	.org HOOK_TRAMPOLINES
