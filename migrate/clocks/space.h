/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The address space of a stopped process, as far as the clock hook needs it. Blocking. */
#ifndef CFS_MIGRATE_CLOCKS_SPACE_H
#define CFS_MIGRATE_CLOCKS_SPACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct mapping {
	uint64_t start, end;
	char mode[5], name[16]; /* as in /proc/PID/maps; a longer name is cut */
};

struct space {
	int mem;
	struct mapping *v; /* by address */
	size_t nr;
	uint64_t vdso, libc; /* the addresses of their ELF headers; 0: none */
};

/* 0 or -errno. Release S in either case. */
int space_open(struct space *s, pid_t pid);
/* The part of space_open() that fills `v`, `nr` and `libc` from the file MAPS. */
int space_read_maps(struct space *s, const char *maps);
void space_release(struct space *s);

/* Both return 0 or -errno. Writing gives the process its own copy of a read-only page. */
int space_read(const struct space *s, uint64_t address, void *buf, size_t len);
int space_write(const struct space *s, uint64_t address, const void *buf, size_t len);
/* The bytes of private, read-only code from ADDRESS to the end of its mapping; 0: it is none. */
uint64_t space_code_len(const struct space *s, uint64_t address);

/* Can one jump lead from the library at LIBRARY to a hook at HOOK? */
bool space_is_in_reach(uint64_t library, uint64_t hook);
/* The address of a hook in reach of LIBRARY, which may still be empty; 0: none. */
uint64_t space_find_hook(const struct space *s, uint64_t library);
/* A free address for such a hook; 0: none. Pure. */
uint64_t space_find_gap(const struct space *s, uint64_t library);

#endif
