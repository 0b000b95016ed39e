/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The description of a virtual machine. It travels as the command of a job_start: the word cfs-vm,
 * and then words KEY=VALUE. Checkpoints store it, so a key never changes its meaning.
 */
#ifndef CFS_MIGRATE_VM_SPEC_H
#define CFS_MIGRATE_VM_SPEC_H

#include <stdbool.h>

#include "wire/codec.h"

#define VM_COMMAND "cfs-vm"
/* A node runs only machines of its own architecture. */
#ifdef __aarch64__
#define VM_ARCH "aarch64"
#define VM_QEMU_PACKAGE "qemu-system-arm"
#else
#define VM_ARCH "x86_64"
#define VM_QEMU_PACKAGE "qemu-system-x86"
#endif
#define VM_QEMU "qemu-system-" VM_ARCH
#define VM_MEMORY_MIN (UINT64_C(8) << 20)
#define VM_MEMORY_MAX (UINT64_C(512) << 30)
#define VM_CPUS_MAX 240
#define VM_APPEND_MAX 2047 /* of Linux on x86 and arm64 */
/* The version of QEMU's machine type if the spec names none: the newest that Debian 12 has. */
#define VM_MACHINE_FIRST "7.2"
#define VM_MACHINE_SIZE 32
/* From this cluster level on, a new machine may get the keys `machine` and `gic`. */
#define VM_LEVEL_HARDWARE 9
/* Only the job's network namespace sees it, so all guests can have the same. */
#define VM_GUEST_MAC "52:54:00:12:34:56"

/* All strings are borrowed. NULL: not given. */
struct vm_spec {
	const char *arch; /* as uname(2) names it; see vm_spec_arch() */
	const char *disk;
	const char *format; /* raw or qcow2 */
	const char *memory; /* in bytes */
	const char *cpus;
	const char *machine; /* QEMU's machine type; see vm_spec_machine() */
	const char *gic; /* 2: on arm64, the interrupt controller is a GICv2 and no GICv3 */
	const char *kernel, *initrd, *append;
	const char *accel; /* kvm or tcg; the node that boots it fills it in */
	const char *migration; /* live or stop; likewise */
	const char *quiet; /* yes: a script reads standard error as data */
	const char *hide_bios; /* yes: the BIOS does not use the serial port */
	/* These come from the node that starts QEMU. */
	const char *qemu; /* its path */
	const char *addresses; /* as for job_ips_parse() */
	const char *incoming; /* yes: it waits for a migration stream */
	const char *no_kvm; /* why the node chose emulation */
};

bool vm_spec_is_command(const struct wire_blob *argv);
/* 0, or -EINVAL for an unknown key, a missing one or a bad value. */
int vm_spec_parse(const struct wire_blob *argv, struct vm_spec *ret_spec);
/* Appends PROGRAM and the words, each ended by NUL. 0 or -errno. */
int vm_spec_put(struct wire_writer *w, const char *program, const struct vm_spec *spec);
/* x86_64 if SPEC names none. */
const char *vm_spec_arch(const struct vm_spec *spec);
/* What the names of its machine types begin with. A version follows. */
const char *vm_spec_family(const struct vm_spec *spec);
/* That of VM_MACHINE_FIRST if SPEC names none. */
const char *vm_spec_machine(const struct vm_spec *spec);
/* Is TYPE made of FAMILY and a version? */
bool vm_machine_is_of(const char *type, const char *family);
/* The file that the machine boots from, if QEMU does not bring it along; else NULL. */
const char *vm_spec_firmware(const struct vm_spec *spec);
bool vm_spec_has_kvm(const struct vm_spec *spec);
bool vm_spec_is_live(const struct vm_spec *spec);

#endif
