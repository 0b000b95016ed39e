/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The choice of KVM on arm64 nodes of several kinds. */
#include <criterion/criterion.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "migrate/vm/kvm.h"

#define GIB (UINT64_C(1) << 30)

static const struct kvm_offer server = { .address_bits = 48, .has_gic2 = true, .has_gic3 = true };
static const struct kvm_offer raspberry_pi = { .address_bits = 44, .has_gic2 = true };
static const struct kvm_offer apple = { .address_bits = 36, .has_gic3 = true };

/* Does a machine that has booted on FIRST run with KVM on NODE? */
static bool fits(const struct kvm_offer *first, const struct kvm_offer *node, uint64_t bytes,
		 const char *cpus)
{
	char memory[24];
	const struct vm_spec spec = {
		.arch = "aarch64", .memory = memory, .cpus = cpus, .gic = kvm_choose_gic(first)
	};

	snprintf(memory, sizeof(memory), "%" PRIu64, bytes);
	return !kvm_why_not(node, &spec);
}

Test(kvm, a_new_machine_asks_for_the_address_bits_of_the_node)
{
	cr_expect_eq(kvm_vm_type(36), 36);
	cr_expect_eq(kvm_vm_type(48), 48);
	cr_expect_eq(kvm_vm_type(0), 0);
	cr_expect_eq(kvm_vm_type(-1), 0);
}

Test(kvm, gicv2_is_chosen_only_without_gicv3_and_serves_8_processors)
{
	cr_expect_null(kvm_choose_gic(&server));
	cr_expect_null(kvm_choose_gic(&(struct kvm_offer){ 0 }));
	cr_expect_str_eq(kvm_choose_gic(&raspberry_pi), "2");
	cr_expect(fits(&raspberry_pi, &raspberry_pi, GIB, "8"));
	cr_expect_not(fits(&raspberry_pi, &raspberry_pi, GIB, "9"));
}

Test(kvm, a_machine_moves_only_to_its_interrupt_controller)
{
	cr_expect(fits(&raspberry_pi, &server, GIB, "1"));
	cr_expect_not(fits(&raspberry_pi, &apple, GIB, "1"));
	cr_expect_not(fits(&server, &raspberry_pi, GIB, "1"));
	cr_expect_not(fits(&server, &(struct kvm_offer){ .address_bits = 40 }, GIB, "1"));
}

Test(kvm, memory_and_processors_must_fit_the_address_bits)
{
	const struct kvm_offer old_kernel = { .has_gic3 = true };
	const struct kvm_offer bits_39 = { .address_bits = 39, .has_gic3 = true };

	cr_expect(fits(&apple, &apple, 63 * GIB, "123"));
	cr_expect_not(fits(&apple, &apple, 63 * GIB + 4096, "1"));
	cr_expect_not(fits(&apple, &apple, GIB, "124"));
	cr_expect(fits(&bits_39, &bits_39, 510 * GIB, "240"));
	cr_expect_not(fits(&bits_39, &bits_39, 510 * GIB + 4096, "240"));
	cr_expect(fits(&old_kernel, &old_kernel, VM_MEMORY_MAX, "240"));
}

Test(kvm, x86_needs_only_a_working_device)
{
	const struct vm_spec spec = { .memory = "16777216", .cpus = "240" };

	cr_expect_null(kvm_why_not(&(struct kvm_offer){ 0 }, &spec));
	cr_expect_str_eq(kvm_why_not(&(struct kvm_offer){ .error = -EACCES }, &spec),
			 "the user is not in the group of /dev/kvm");
}
