/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts QEMU in an empty job. Each function returns false with a reason if it refuses. */
#ifndef CFS_MIGRATE_VM_LAUNCH_H
#define CFS_MIGRATE_VM_LAUNCH_H

#include "migrate/vm/vm.h"

#define VM_UNKNOWN_SPEC \
	"its CFS does not understand the options of this virtual machine: upgrade it"

/* Has this node got QEMU with its machine type, and KVM for the user if the machine needs it? */
bool vm_fits_node(const struct vm_start *start, char ret_reason[REASON_MAX]);
/* For cfs run --vm. DONE gets the answer to JOB_EXEC. */
bool vm_boot(struct guest *g, const struct msg_job_start_req *req, jobctl_done done, void *ctx,
	     char ret_reason[REASON_MAX]);
/* QEMU gets the pid G->root, and waits for a stream. DONE gets the answer to JOB_VM_RECEIVE. */
bool vm_launch_incoming(struct guest *g, struct vm_start start, jobctl_done done, void *ctx,
			char ret_reason[REASON_MAX]);

#endif
