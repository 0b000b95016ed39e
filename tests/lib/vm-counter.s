# SPDX-License-Identifier: GPL-2.0-or-later
#
# A guest in a boot sector. At each tick of the timer it adds 1 to a counter in its memory and in
# sector 1 of its disk, and prints it as a line of 4 hex digits. It prints ! whenever the two differ,
# as they would with a second running copy, or with a disk of another moment.
# It prints B when it boots, and echoes each input byte as a line. Q powers it off; S makes it busy.
# H halts it until the next input. After C, its writes are not flushed.
# After the power button, it prints P and powers off.
	.code16
	.set SERIAL, 0x3f8
	.set SECTOR, 0x8000

	cli
	xor %ax, %ax
	mov %ax, %ds
	mov %ax, %es
	movl $tick, 0x20	# the BIOS's handler would take the serial input
	sti
	mov $0x602, %dx		# ACPI's PM1 enable register
	mov $0x100, %ax
	out %ax, %dx
	call newline
	mov $'B', %al
	call line
	call read
	mov %ax, counter

count:	call read
	cmp counter, %ax
	je 1f
	mov $'!', %al
	call line
1:	incw counter
	mov counter, %si
	mov %si, SECTOR
	mov $0x0301, %ax
	call disk
	mov $4, %cx
	mov $digits, %bx
2:	rol $4, %si
	mov %si, %ax
	and $15, %al
	xlat
	call put
	loop 2b
	call newline
	movb $0, ticked
3:	cmpb $0, busy
	jne 4f
	hlt
4:	cmpb $0, ticked
	je 3b

	mov $0x600, %dx
	in %dx, %ax
	test $0x100, %ax
	jz input
	mov $'P', %al
	call line
	jmp off

input:	mov $SERIAL + 5, %dx
	in %dx, %al
	test $1, %al
	jz count
	mov $SERIAL, %dx
	in %dx, %al
	cmp $'Q', %al
	je off
	cmp $'H', %al
	je halt
	cmp $'C', %al
	je cache
	cmp $'S', %al
	sete busy
	call line
	jmp input

cache:	mov $0x80001010, %eax	# BAR 0 of the disk, PCI device 2
	mov $0xcf8, %dx
	out %eax, %dx
	mov $0xcfc, %dx
	in %dx, %ax
	and $~3, %ax
	add $52, %ax		# virtio's switch for the write cache
	mov %ax, %dx
	mov $1, %al
	out %al, %dx
	jmp count

halt:	call line
5:	hlt
	mov $SERIAL + 5, %dx
	in %dx, %al
	test $1, %al
	jz 5b
	jmp input

off:	mov $0x604, %dx
	mov $0x2000, %ax
	out %ax, %dx
	jmp off

read:	mov $0x0201, %ax
disk:	mov $SECTOR, %bx
	mov $2, %cx
	mov $0x80, %dx
	int $0x13
	mov SECTOR, %ax
	ret

line:	call put
newline:
	mov $'\n', %al
put:	mov $SERIAL, %dx
	out %al, %dx
	ret

tick:	push %ax
	movb $1, %cs:ticked
	mov $0x20, %al
	out %al, $0x20
	pop %ax
	iret

digits:	.ascii "0123456789abcdef"
counter:
	.word 0
ticked:	.byte 0
busy:	.byte 0
	.org 510
	.word 0xaa55
