/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QEMU's command line. */
#ifndef CFS_MIGRATE_VM_QEMU_ARGS_H
#define CFS_MIGRATE_VM_QEMU_ARGS_H

#include "migrate/vm/spec.h"

#define QEMU_ARGS_MAX 64
#define QEMU_FILE_NODE "image" /* the block node of the disk's file */

/* Appends the words, each ended by NUL. 0 or -errno. */
int qemu_args_put(struct wire_writer *w, const struct vm_spec *spec);

#endif
