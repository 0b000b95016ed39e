/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The options of cfs run --vm. */
#ifndef CFS_CLI_PROCESS_RUN_VM_H
#define CFS_CLI_PROCESS_RUN_VM_H

#include <argp.h>

#include "migrate/client/order.h"
#include "migrate/client/run_spec.h"
#include "migrate/vm/spec.h"

enum run_vm_key {
	RUN_VM = 0x900,
	RUN_VM_MEMORY,
	RUN_VM_CPUS,
	RUN_VM_FORMAT,
	RUN_VM_KERNEL,
	RUN_VM_INITRD,
	RUN_VM_APPEND,
	RUN_VM_ACCEL,
	RUN_VM_MIGRATION,
	RUN_VM_MACHINE,
};

struct run_vm {
	bool is_wanted, has_options;
	struct vm_spec spec; /* as the user gave it */
	char memory[24], cpus[8];
};

/* For the keys above, the disk and ARGP_KEY_END. */
error_t run_vm_parse(struct run_vm *vm, int key, char *arg, struct argp_state *state);
/* Checks the files, and makes JOB start the machine. 0, or -1 after a message. */
int run_vm_describe(const struct run_vm *vm, struct run_spec *job, struct order_conf *order);

#endif
