/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What KVM offers a user on this node, and whether a machine can run with that. */
#ifndef CFS_MIGRATE_VM_KVM_H
#define CFS_MIGRATE_VM_KVM_H

#include "migrate/process/rights.h"
#include "migrate/vm/spec.h"

struct kvm_offer {
	int error; /* -errno if the user cannot create a machine; ENOEXEC: no VT-x or AMD-V */
	/* Only for arm64. */
	int address_bits; /* of a guest's physical addresses; 0: the kernel does not say */
	bool has_gic2, has_gic3; /* the interrupt controllers */
};

struct kvm_offer kvm_probe(const struct rights *user);

/* The following are pure. */

/* The argument of KVM_CREATE_VM. */
unsigned long kvm_vm_type(int address_bits);
/* The key `gic` of a new machine. */
const char *kvm_choose_gic(const struct kvm_offer *offer);
/* NULL if the machine can run with KVM. */
const char *kvm_why_not(const struct kvm_offer *offer, const struct vm_spec *spec);

#endif
