/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/imports.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define TABLE_MAX (64u << 20)
#ifdef __aarch64__
#define JUMP_SLOT R_AARCH64_JUMP_SLOT
#else
#define JUMP_SLOT R_X86_64_JUMP_SLOT
#endif

/* malloc'ed, with a NUL behind the end; NULL: it cannot be read. */
static void *read_table(int fd, uint64_t off, uint64_t size)
{
	char *buf = size > TABLE_MAX ? NULL : calloc(1, size + 1);

	if (buf && pread(fd, buf, size, (off_t)off) == (ssize_t)size)
		return buf;
	free(buf);
	return NULL;
}

static const ElfW(Phdr) * first_segment(const struct imports *e, unsigned type)
{
	for (size_t i = 0; i < e->head.e_phnum; i++)
		if (e->segments[i].p_type == type)
			return &e->segments[i];
	return NULL;
}

static const ElfW(Shdr) * last_section(const struct imports *e, unsigned type)
{
	for (size_t i = e->head.e_shnum; i > 0; i--)
		if (e->sections[i - 1].sh_type == type)
			return &e->sections[i - 1];
	return NULL;
}

static bool read_symbols(struct imports *e)
{
	const ElfW(Shdr) * table, *strings;

	e->segments = read_table(e->fd, e->head.e_phoff, e->head.e_phnum * sizeof(*e->segments));
	e->sections = read_table(e->fd, e->head.e_shoff, e->head.e_shnum * sizeof(*e->sections));
	if (!e->segments || !e->sections || e->head.e_shentsize != sizeof(*e->sections))
		return false;
	table = last_section(e, SHT_DYNSYM);
	if (!table || table->sh_link >= e->head.e_shnum)
		return false;
	strings = &e->sections[table->sh_link];
	e->symbols = read_table(e->fd, table->sh_offset, table->sh_size);
	e->nr_symbols = table->sh_size / sizeof(*e->symbols);
	e->names = read_table(e->fd, strings->sh_offset, strings->sh_size);
	e->names_size = strings->sh_size;
	return e->symbols && e->names;
}

/* Linkers put .rela.plt last. In any other table no jump slot is found, which is safe. */
static void read_slots(struct imports *e)
{
	const ElfW(Shdr) *table = last_section(e, SHT_RELA);

	e->slots = table ? read_table(e->fd, table->sh_offset, table->sh_size) : NULL;
	e->nr_slots = e->slots ? table->sh_size / sizeof(*e->slots) : 0;
}

/* "" if symbol NR is no import. */
static const char *import_name(const struct imports *e, size_t nr)
{
	if (nr >= e->nr_symbols || e->symbols[nr].st_shndx != SHN_UNDEF ||
	    e->symbols[nr].st_name >= e->names_size)
		return "";
	return e->names + e->symbols[nr].st_name;
}

bool imports_have(const struct imports *e, const char *name)
{
	for (size_t i = 0; i < e->nr_symbols; i++)
		if (!strcmp(import_name(e, i), name))
			return true;
	return false;
}

/* Until the first call, the slot of an import leads back into the file's own code. */
static bool is_unbound(const struct imports *e, const ElfW(Rela) * slot, int mem, uint64_t start)
{
	const ElfW(Phdr) *first = first_segment(e, PT_LOAD);
	uint64_t bias, to;

	if (!first)
		return false;
	bias = start - (first->p_vaddr & -(uint64_t)getpagesize());
	if (pread(mem, &to, sizeof(to), (off_t)(bias + slot->r_offset)) != sizeof(to))
		return false;
	for (const ElfW(Phdr) *s = e->segments; s < e->segments + e->head.e_phnum; s++)
		if (s->p_type == PT_LOAD && s->p_flags & PF_X &&
		    to - bias - s->p_vaddr < s->p_memsz)
			return true;
	return false;
}

/* The jump slot of the import NAME; NULL: it has none. */
static const ElfW(Rela) * slot_of(const struct imports *e, const char *name)
{
	for (size_t i = 0; i < e->nr_slots; i++)
		if (ELF64_R_TYPE(e->slots[i].r_info) == JUMP_SLOT &&
		    !strcmp(import_name(e, ELF64_R_SYM(e->slots[i].r_info)), name))
			return &e->slots[i];
	return NULL;
}

/* The flags of the file do not tell: LD_BIND_NOW and RTLD_NOW bind everything, too. */
static bool is_bound_lazily(const struct imports *e, int mem, uint64_t start)
{
	for (size_t i = 0; i < e->nr_slots; i++)
		if (*import_name(e, ELF64_R_SYM(e->slots[i].r_info)) &&
		    is_unbound(e, &e->slots[i], mem, start))
			return true;
	return false;
}

enum import_use imports_use(struct imports *e, const char *name, int mem, uint64_t start)
{
	const ElfW(Rela) * slot;

	if (!imports_have(e, name))
		return IMPORT_NOT_CALLED;
	if (!e->slots)
		read_slots(e);
	slot = slot_of(e, name);
	if (!slot || !is_bound_lazily(e, mem, start))
		return IMPORT_UNTOLD;
	return is_unbound(e, slot, mem, start) ? IMPORT_NOT_CALLED : IMPORT_CALLED;
}

bool imports_are_static(const struct imports *e)
{
	return !first_segment(e, PT_INTERP);
}

int imports_read(struct imports *e, int fd)
{
	e->fd = fd;
	if (pread(fd, &e->head, sizeof(e->head), 0) != sizeof(e->head) ||
	    memcmp(e->head.e_ident, ELFMAG, SELFMAG))
		return -ENOEXEC;
	return read_symbols(e) ? 0 : -ENODATA;
}

void imports_release(struct imports *e)
{
	free(e->segments);
	free(e->sections);
	free(e->symbols);
	free(e->names);
	free(e->slots);
}
