/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds functions of a library in the memory of another process, which may hold anything. */
#ifndef CFS_MIGRATE_CLOCKS_SYMBOLS_H
#define CFS_MIGRATE_CLOCKS_SYMBOLS_H

#include "migrate/clocks/space.h"

struct symbols {
	const struct space *space;
	uint64_t base, hash, sysv_hash, table, names; /* addresses */
};

struct function {
	uint64_t address, size;
};

/* BASE is the address of the ELF header. 0, or -ENOEXEC if that is no library of our architecture.
 */
int symbols_open(struct symbols *lib, const struct space *space, uint64_t base);
/* 0 or -ENOEXEC. */
int symbols_find(const struct symbols *lib, const char *name, struct function *ret_function);

#endif
