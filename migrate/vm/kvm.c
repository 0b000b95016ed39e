/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/kvm.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kvm.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif

#include "common/cleanup.h"

/* The layout of the machine `virt`, from QEMU's hw/arm/virt.c. */
#define VIRT_MEMORY_BASE (UINT64_C(1) << 30)
#define VIRT_HIGH_BASE (UINT64_C(256) << 30)
#define VIRT_HIGH_GIC_SIZE (UINT64_C(64) << 20)
enum { GIC2_CPUS_MAX = 8, LOW_GIC3_CPUS_MAX = 123, DEFAULT_ADDRESS_BITS = 40 };

/* ---- decisions ---- */

/* Type 0 means 40 bits on arm64, and Linux refuses it on a processor with fewer. */
unsigned long kvm_vm_type(int address_bits)
{
	return address_bits > 0 ? KVM_VM_TYPE_ARM_IPA_SIZE((unsigned long)address_bits) : 0;
}

const char *kvm_choose_gic(const struct kvm_offer *offer)
{
	return offer->has_gic2 && !offer->has_gic3 ? "2" : NULL;
}

static const char *why_not_on_arm64(const struct kvm_offer *offer, const struct vm_spec *spec)
{
	const int bits = offer->address_bits > 0 ? offer->address_bits : DEFAULT_ADDRESS_BITS;
	const uint64_t limit = UINT64_C(1) << bits;
	const uint64_t memory_end = VIRT_MEMORY_BASE + strtoull(spec->memory, NULL, 10);
	const uint64_t cpus = strtoull(spec->cpus, NULL, 10);
	/* The GICv3 has its registers for further processors above the memory. */
	const uint64_t gib_end = (memory_end + VIRT_MEMORY_BASE - 1) & ~(VIRT_MEMORY_BASE - 1);
	const uint64_t high = gib_end > VIRT_HIGH_BASE ? gib_end : VIRT_HIGH_BASE;

	if (spec->gic ? !offer->has_gic2 : !offer->has_gic3)
		return spec->gic ? "the node's KVM has no GICv2" : "the node's KVM has no GICv3";
	if (spec->gic && cpus > GIC2_CPUS_MAX)
		return "the node's KVM has only a GICv2, for at most 8 processors";
	if (memory_end > limit)
		return "the node's processor has too few address bits for so much memory";
	if (cpus > LOW_GIC3_CPUS_MAX && high + VIRT_HIGH_GIC_SIZE > limit)
		return "the node's processor has too few address bits for more than 123 processors";
	return NULL;
}

const char *kvm_why_not(const struct kvm_offer *offer, const struct vm_spec *spec)
{
	switch (offer->error) {
	case 0:
		return strcmp(vm_spec_arch(spec), "aarch64") ? NULL : why_not_on_arm64(offer, spec);
	case -ENOEXEC:
		return "the node's processor has neither VT-x nor AMD-V";
	case -EACCES:
		return "the user is not in the group of /dev/kvm";
	case -ENOENT:
		return "the node has no /dev/kvm";
	default:
		return "the node's /dev/kvm does not work";
	}
}

/* ---- the probe ---- */

/* Without VT-x or AMD-V a /dev/kvm may still exist, but it cannot run an ordinary guest. */
static bool may_virtualize(void)
{
#ifdef __x86_64__
	enum { VMX = 1 << 5, SVM = 1 << 2 };
	unsigned a, b, c, d;

	return (__get_cpuid(1, &a, &b, &c, &d) && c & VMX) ||
	       (__get_cpuid(0x80000001, &a, &b, &c, &d) && c & SVM);
#else
	return true;
#endif
}

static bool has_device(int machine, uint32_t type)
{
	struct kvm_create_device device = { .type = type, .flags = KVM_CREATE_DEVICE_TEST };

	return !ioctl(machine, KVM_CREATE_DEVICE, &device);
}

/* Other architectures answer no to the questions for arm64. */
static int ask_kernel(void *ctx)
{
	_cleanup_close_ int kvm = open("/dev/kvm", O_RDWR | O_CLOEXEC), machine = -1;
	struct kvm_offer *offer = ctx;

	if (kvm < 0)
		return -errno;
	offer->address_bits = ioctl(kvm, KVM_CHECK_EXTENSION, (long)KVM_CAP_ARM_VM_IPA_SIZE);
	do
		machine = ioctl(kvm, KVM_CREATE_VM, kvm_vm_type(offer->address_bits));
	while (machine < 0 && errno == EINTR);
	if (machine < 0)
		return -errno;
	offer->has_gic2 = has_device(machine, KVM_DEV_TYPE_ARM_VGIC_V2);
	offer->has_gic3 = has_device(machine, KVM_DEV_TYPE_ARM_VGIC_V3);
	return 0;
}

struct kvm_offer kvm_probe(const struct rights *user)
{
	struct kvm_offer offer = { 0 };

	offer.error = may_virtualize() ? rights_use(user, ask_kernel, &offer) : -ENOEXEC;
	return offer;
}
