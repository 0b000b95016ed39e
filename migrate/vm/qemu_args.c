/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A migration stream only loads into the same virtual hardware, also years later from a checkpoint.
 * So other hardware needs a new key in spec.h.
 */
#include "migrate/vm/qemu_args.h"

#include <string.h>

#include "migrate/job/job_vm.h"
#include "wire/text.h"

/* x86-64-v2 with AES. With `enforce`, QEMU refuses a node that lacks a feature. */
#define PROCESSOR "qemu64,+aes,+pni,+popcnt,+sse4.1,+sse4.2,+ssse3,enforce"
#define SANDBOX "on,obsolete=deny,elevateprivileges=deny,spawn=deny"

/* Also ends a word that was begun. */
static void put_word(struct wire_writer *w, const char *word)
{
	text_put(w, word, strlen(word) + 1);
}

static void put_option(struct wire_writer *w, const char *name, const char *value)
{
	if (!value)
		return;
	put_word(w, name);
	put_word(w, value);
}

static void put_with_fd(struct wire_writer *w, const char *name, const char *value, int fd)
{
	put_word(w, name);
	text_printf(w, "%s,fd=%d", value, fd);
	put_word(w, "");
}

static void put_disk(struct wire_writer *w, const struct vm_spec *spec)
{
	put_word(w, "-blockdev");
	text_printf(w, "file.node-name=" QEMU_FILE_NODE ",file.filename=");
	/* A single comma would begin another option. */
	for (const char *c = spec->disk; *c; c++)
		text_put(w, *c == ',' ? ",," : c, *c == ',' ? 2 : 1);
	text_printf(w, ",file.driver=file,node-name=disk,driver=");
	put_word(w, spec->format);
	/* The mount reports lost writes only once, so the guest must not run on after an error. */
	put_option(w, "-device", "virtio-blk-pci,drive=disk,werror=stop,rerror=stop,bootindex=1");
}

static void put_board(struct wire_writer *w, const struct vm_spec *spec)
{
	put_word(w, "-machine");
	text_printf(w, "%s", vm_spec_machine(spec));
	if (!strcmp(vm_spec_arch(spec), "aarch64")) {
		put_word(w, spec->gic ? ",gic-version=2" : ",gic-version=3");
		/* KVM on arm64 offers no other model than the node's own. */
		put_option(w, "-cpu", vm_spec_has_kvm(spec) ? "host" : "cortex-a72");
		put_option(w, "-bios", vm_spec_firmware(spec));
		return;
	}
	put_word(w, spec->hide_bios ? "" : ",graphics=off");
	put_option(w, "-global", "PIIX4_PM.disable_s3=1");
	put_option(w, "-cpu", PROCESSOR);
}

static void put_hardware(struct wire_writer *w, const struct vm_spec *spec)
{
	put_board(w, spec);
	put_option(w, "-smp", spec->cpus);
	put_word(w, "-m");
	text_printf(w, "%s", spec->memory);
	put_word(w, "B");
	put_option(w, "-device", "virtio-rng-pci");
	put_option(w, "-chardev", "stdio,id=console,signal=off");
	put_option(w, "-serial", "chardev:console");
	if (!spec->addresses)
		return;
	put_with_fd(w, "-netdev", "tap,id=net", VM_FD_TAP);
	put_option(w, "-device", "virtio-net-pci,netdev=net,romfile=,mac=" VM_GUEST_MAC);
}

int qemu_args_put(struct wire_writer *w, const struct vm_spec *spec)
{
	put_word(w, VM_QEMU);
	put_option(w, "-accel", spec->accel);
	put_disk(w, spec);
	put_word(w, "-nodefaults");
	put_word(w, "-no-user-config");
	put_option(w, "-display", "none");
	put_option(w, "-sandbox", SANDBOX);
	put_hardware(w, spec);
	put_option(w, "-kernel", spec->kernel);
	put_option(w, "-initrd", spec->initrd);
	put_option(w, "-append", spec->append);
	put_with_fd(w, "-chardev", "socket,id=monitor,server=on,wait=off", VM_FD_MONITOR);
	put_option(w, "-qmp", "chardev:monitor");
	if (spec->incoming) {
		put_option(w, "-incoming", "defer");
		put_word(w, "-S");
	}
	return w->err;
}
