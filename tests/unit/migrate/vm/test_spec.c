/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The description of a virtual machine, and the command line that QEMU gets for it. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "migrate/vm/qemu_args.h"

#define WORDS(text) (&(struct wire_blob){ text, sizeof(text) })
#define VALID "cfs-vm\0disk=/cluster/a,b\0format=raw\0memory=16777216\0cpus=2"
#define FULL \
	VALID "\0kernel=/k\0initrd=/i\0append=a=b " \
	      "-c\0accel=kvm\0migration=live\0addresses=10.0.0.1\0incoming=yes"

static bool has(const struct wire_writer *w, const struct wire_blob *words)
{
	return memmem(w->buf, w->len, words->p, words->len) != NULL;
}

Test(vm_spec, the_words_of_checkpoints_survive_a_round_trip)
{
	struct wire_writer w = { 0 };
	struct vm_spec spec;

	cr_assert_eq(vm_spec_parse(WORDS(FULL), &spec), 0);
	cr_expect_str_eq(spec.append, "a=b -c");
	cr_expect(vm_spec_has_kvm(&spec) && vm_spec_is_live(&spec));
	cr_assert_eq(vm_spec_put(&w, VM_COMMAND, &spec), 0);
	cr_expect(w.len == sizeof(FULL) && has(&w, WORDS(FULL)));
	wire_writer_release(&w);
}

Test(vm_spec, bad_words_are_refused)
{
	const struct wire_blob *bad[] = {
		WORDS("cfs-vm"),
		WORDS(VALID "\0gpu=yes"),
		WORDS(VALID "\0disk=nbd:host"),
		WORDS(VALID "\0format=raw,read-only=on"),
		WORDS(VALID "\0memory=4096"),
		WORDS(VALID "\0memory=99999999999999999999999"),
		WORDS(VALID "\0cpus=1,sockets=2"),
		WORDS(VALID "\0accel=xen"),
		WORDS(VALID "\0migration="),
		WORDS(VALID "\0machine=pc-i440fx-7.2,usb=on"),
		WORDS(VALID "\0machine=pc-i440fx-"),
		WORDS(VALID "\0machine=virt-7.2"),
		WORDS(VALID "\0gic=2"),
		WORDS(VALID "\0arch=aarch64\0gic=4"),
		&(struct wire_blob){ VALID, sizeof(VALID) - 1 },
		&(struct wire_blob){ 0 },
		NULL,
	};
	struct vm_spec spec;

	for (size_t i = 0; bad[i]; i++)
		cr_expect_eq(vm_spec_parse(bad[i], &spec), -EINVAL, "case %zu", i);
}

Test(vm_spec, other_commands_are_no_machines)
{
	cr_expect(vm_spec_is_command(WORDS(VALID)));
	cr_expect_not(vm_spec_is_command(WORDS("cfs-vmstat")));
	cr_expect_not(vm_spec_is_command(WORDS("cfs")));
}

static bool gives(const struct wire_blob *words, const struct wire_blob *args)
{
	struct wire_writer w = { 0 };
	struct vm_spec spec;
	const bool found = !vm_spec_parse(words, &spec) && !qemu_args_put(&w, &spec) &&
			   has(&w, args);

	wire_writer_release(&w);
	return found;
}

Test(vm_spec, a_machine_without_a_type_keeps_the_first_hardware)
{
	cr_expect(gives(WORDS(VALID), WORDS("-machine\0pc-i440fx-7.2,graphics=off")));
	cr_expect(gives(WORDS(VALID "\0arch=aarch64"), WORDS("-machine\0virt-7.2,gic-version=3")));
	cr_expect(gives(WORDS(VALID "\0machine=pc-i440fx-10.0\0hide_bios=yes"),
			WORDS("-machine\0pc-i440fx-10.0")));
	cr_expect(gives(WORDS(VALID "\0arch=aarch64\0machine=virt-10.0\0gic=2"),
			WORDS("-machine\0virt-10.0,gic-version=2")));
}

Test(vm_spec, qemu_takes_names_as_text_and_a_copy_starts_paused)
{
	struct wire_writer w = { 0 };
	struct vm_spec spec;
	size_t nr = 0;

	cr_assert_eq(vm_spec_parse(WORDS(FULL), &spec), 0);
	cr_assert_eq(qemu_args_put(&w, &spec), 0);
	cr_expect(has(
		&w,
		WORDS(",file.filename=/cluster/a,,b,file.driver=file,node-name=disk,driver=raw")));
	cr_expect(has(&w, WORDS("-append\0a=b -c")));
	cr_expect(has(&w, WORDS("-incoming\0defer\0-S")));
	for (size_t i = 0; i < w.len; i++)
		nr += !w.buf[i];
	cr_expect_leq(nr, QEMU_ARGS_MAX);
	wire_writer_release(&w);
}
