/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Puts back the files of a virtual machine in a restart, so that a failure keeps their newer
 * contents. See docs/design/virtual-machines.md, "Checkpoints". All functions block.
 */
#ifndef CFS_MIGRATE_MOVE_LOAD_VM_H
#define CFS_MIGRATE_MOVE_LOAD_VM_H

#include <limits.h>

#include "migrate/guest/context.h"
#include "migrate/process/rights.h"

#define LOAD_VM_FILES_MAX 3 /* standard output, standard error and the disk */

struct load_vm_file {
	char path[PATH_MAX];
	int fd; /* the file itself, locked */
	int saved; /* its contents in the checkpoint */
	int backup; /* its newer contents, once it `is_touched` */
	bool is_backup_named, is_touched, is_replaced;
};

/* Zeros are an empty set. A function that returns -errno has explained it in `problem`. */
struct load_vm {
	struct rights user;
	struct load_vm_file files[LOAD_VM_FILES_MAX];
	unsigned nr;
	char problem[REASON_MAX];
};

/*
 * Locks FD, the file at PATH. SPARE is an empty file without a name, for the backup if USER cannot
 * create one beside PATH. Borrows the descriptors. Add the disk last.
 */
int load_vm_add(struct load_vm *vm, const struct rights *user, const char *path, int fd, int saved,
		int spare);
/* Before QEMU starts. Replaces the disk only if QEMU could not go on with it as it is. */
int load_vm_prepare(struct load_vm *vm);
/* After QEMU has loaded the saved state, and before the guest runs. */
int load_vm_replace(struct load_vm *vm);
/* Empties the set. If the restart HAS_FAILED, the files get their newer contents back. */
int load_vm_finish(struct load_vm *vm, bool has_failed);

#endif
