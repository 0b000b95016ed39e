/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads what QEMU prints. Pure. */
#ifndef CFS_MIGRATE_VM_QEMU_OUTPUT_H
#define CFS_MIGRATE_VM_QEMU_OUTPUT_H

#include "common/text.h"
#include "migrate/vm/spec.h"

/* The first line of OUTPUT that belongs to no warning. False if there is none. */
bool qemu_output_error(struct text output, struct text *ret_line);

/* LIST is the output of `-machine help`. */
bool qemu_output_has_machine(struct text list, const char *type);
/*
 * The oldest type of FAMILY that is newer than VM_MACHINE_FIRST and not deprecated, because the
 * most nodes have that one. False if there is none.
 */
bool qemu_output_next_machine(struct text list, const char *family, char ret_type[VM_MACHINE_SIZE]);

#endif
