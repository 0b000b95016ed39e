/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The functions that an ELF file imports. An interpreter imports them all, so an import alone says
 * little. But the dynamic linker binds a function at its first call, and a process's GOT shows
 * which ones are still unbound. The files are the user's, so every size in them is checked.
 */
#ifndef CFS_COMMON_PROCESS_IMPORTS_H
#define CFS_COMMON_PROCESS_IMPORTS_H

#include <link.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Starts zeroed. */
struct imports {
	int fd; /* borrowed */
	ElfW(Ehdr) head;
	ElfW(Phdr) * segments;
	ElfW(Shdr) * sections;
	ElfW(Sym) * symbols;
	char *names;
	size_t nr_symbols, names_size;
	ElfW(Rela) * slots; /* the relocations of the functions that can be bound lazily */
	size_t nr_slots;
};

enum import_use { IMPORT_NOT_CALLED, IMPORT_CALLED, IMPORT_UNTOLD /* bound at the start */ };

/* 0, -ENOEXEC if FD is no ELF file, or -ENODATA if it has no dynamic symbols. Release E anyway. */
int imports_read(struct imports *e, int fd);
void imports_release(struct imports *e);
#define _cleanup_imports_ __attribute__((cleanup(imports_release)))

bool imports_have(const struct imports *e, const char *name);
/* MEM is /proc/PID/mem of a process whose first mapping of the file is at START, or -1. */
enum import_use imports_use(struct imports *e, const char *name, int mem, uint64_t start);
/* For a program: does it run without the dynamic linker? */
bool imports_are_static(const struct imports *e);

#endif
