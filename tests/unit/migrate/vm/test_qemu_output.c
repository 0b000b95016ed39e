/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QEMU's messages, and its list of machine types. */
#include <criterion/criterion.h>

#include "common/input.h"
#include "migrate/vm/qemu_output.h"

#define WARNINGS \
	"qemu-system-x86_64: -mon chardev=monitor: warning: '-mon' is deprecated\n" \
	"Use another option.\n" \
	"qemu-system-x86_64: warning: Machine type 'pc-i440fx-7.2' is deprecated\n"
#define ERROR "qemu-system-x86_64: load of migration failed: Invalid argument"
#define LIST \
	"Supported machines are:\n" \
	"pc                   Standard PC (i440FX + PIIX, 1996) (alias of pc-i440fx-11.1)\n" \
	"pc-i440fx-9.2        Standard PC (i440FX + PIIX, 1996)\n" \
	"pc-i440fx-9.0        Standard PC (i440FX + PIIX, 1996)\n" \
	"pc-i440fx-8.2        Standard PC (i440FX + PIIX, 1996) (deprecated)\n" \
	"pc-i440fx-7.1        Standard PC (i440FX + PIIX, 1996)\n" \
	"pc-i440fx-11.1       Standard PC (i440FX + PIIX, 1996) (default)\n" \
	"pc-i440fx-noble      Ubuntu 24.04 PC (i440FX + PIIX, 1996)\n" \
	"pc-q35-8.0           Standard PC (Q35 + ICH9, 2009)\n"

static bool error_is(const char *output, const char *expected)
{
	struct text line;

	return qemu_output_error(input_of(output), &line) ? text_is(line, expected) : !*expected;
}

Test(qemu_output, warnings_and_their_hints_are_no_errors)
{
	cr_expect(error_is(WARNINGS ERROR "\nqemu-system-x86_64: more\n", ERROR));
	cr_expect(error_is(ERROR "\n" WARNINGS, ERROR));
	cr_expect(error_is("\ncfs-vm: disk: Permission denied", "cfs-vm: disk: Permission denied"));
	cr_expect(error_is(WARNINGS, ""));
	cr_expect(error_is("", ""));
}

Test(qemu_output, a_machine_type_is_found_by_its_whole_name)
{
	cr_expect(qemu_output_has_machine(input_of(LIST), "pc-i440fx-8.2"));
	cr_expect_not(qemu_output_has_machine(input_of(LIST), "pc-i440fx-7.2"));
	cr_expect_not(qemu_output_has_machine(input_of(LIST), "pc-i440fx-9"));
}

Test(qemu_output, the_next_type_is_the_oldest_supported_one_of_the_family)
{
	char type[VM_MACHINE_SIZE];

	cr_assert(qemu_output_next_machine(input_of(LIST), "pc-i440fx-", type));
	cr_expect_str_eq(type, "pc-i440fx-9.0");
	cr_expect_not(qemu_output_next_machine(input_of(LIST), "virt-", type));
}
