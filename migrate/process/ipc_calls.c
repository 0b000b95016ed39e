/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which System V calls a process may have made, by the symbols that its program and libraries
 * import. An interpreter imports them all, so an import alone says little. But the dynamic linker
 * binds a function at its first call, and the process's GOT shows which ones are still unbound.
 * The files are the user's, so every size in them is checked.
 */
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/process/held.h"
#include "migrate/process/ipc.h"

#define TABLE_MAX (64u << 20)
#ifdef __aarch64__
#define JUMP_SLOT R_AARCH64_JUMP_SLOT
#else
#define JUMP_SLOT R_X86_64_JUMP_SLOT
#endif

struct elf {
	int fd;
	const struct ipc_mapping *at;
	ElfW(Ehdr) head;
	ElfW(Phdr) * segments;
	ElfW(Shdr) * sections;
	ElfW(Sym) * symbols;
	char *names;
	size_t nr_symbols, names_size;
	ElfW(Rela) * slots; /* the relocations of the functions that can be bound lazily */
	size_t nr_slots;
};

static const struct {
	const char *name;
	unsigned calls;
} imports[] = {
	{ "msgget", IPC_CALLS_MSG },	   { "msgsnd", IPC_CALLS_MSG },
	{ "msgrcv", IPC_CALLS_MSG },	   { "semget", IPC_CALLS_SEM },
	{ "semop", IPC_CALLS_SEM },	   { "semtimedop", IPC_CALLS_SEM },
	{ "ffi_call", IPC_CALLS_UNKNOWN },
};

/* malloc'ed, with a NUL behind the end; NULL: it cannot be read. */
static void *read_table(int fd, uint64_t off, uint64_t size)
{
	char *buf = size > TABLE_MAX ? NULL : calloc(1, size + 1);

	if (buf && pread(fd, buf, size, (off_t)off) == (ssize_t)size)
		return buf;
	free(buf);
	return NULL;
}

static const ElfW(Phdr) * first_segment(const struct elf *e, unsigned type)
{
	for (size_t i = 0; i < e->head.e_phnum; i++)
		if (e->segments[i].p_type == type)
			return &e->segments[i];
	return NULL;
}

static const ElfW(Shdr) * last_section(const struct elf *e, unsigned type)
{
	for (size_t i = e->head.e_shnum; i > 0; i--)
		if (e->sections[i - 1].sh_type == type)
			return &e->sections[i - 1];
	return NULL;
}

static bool read_symbols(struct elf *e)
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
static void read_slots(struct elf *e)
{
	const ElfW(Shdr) *table = last_section(e, SHT_RELA);

	e->slots = table ? read_table(e->fd, table->sh_offset, table->sh_size) : NULL;
	e->nr_slots = e->slots ? table->sh_size / sizeof(*e->slots) : 0;
}

/* "" if symbol NR is no import. */
static const char *import_name(const struct elf *e, size_t nr)
{
	if (nr >= e->nr_symbols || e->symbols[nr].st_shndx != SHN_UNDEF ||
	    e->symbols[nr].st_name >= e->names_size)
		return "";
	return e->names + e->symbols[nr].st_name;
}

static bool has_import(const struct elf *e, const char *name)
{
	for (size_t i = 0; i < e->nr_symbols; i++)
		if (!strcmp(import_name(e, i), name))
			return true;
	return false;
}

/* Until the first call, the slot of an import leads back into the file's own code. */
static bool is_unbound(const struct elf *e, const ElfW(Rela) * slot)
{
	const ElfW(Phdr) *first = first_segment(e, PT_LOAD);
	uint64_t bias, to;

	if (!first)
		return false;
	bias = e->at->start - (first->p_vaddr & -(uint64_t)getpagesize());
	if (pread(e->at->mem, &to, sizeof(to), (off_t)(bias + slot->r_offset)) != sizeof(to))
		return false;
	for (const ElfW(Phdr) *s = e->segments; s < e->segments + e->head.e_phnum; s++)
		if (s->p_type == PT_LOAD && s->p_flags & PF_X &&
		    to - bias - s->p_vaddr < s->p_memsz)
			return true;
	return false;
}

/* The jump slot of the import NAME; NULL: it has none. */
static const ElfW(Rela) * slot_of(const struct elf *e, const char *name)
{
	for (size_t i = 0; i < e->nr_slots; i++)
		if (ELF64_R_TYPE(e->slots[i].r_info) == JUMP_SLOT &&
		    !strcmp(import_name(e, ELF64_R_SYM(e->slots[i].r_info)), name))
			return &e->slots[i];
	return NULL;
}

/* The flags of the file do not tell: LD_BIND_NOW and RTLD_NOW bind everything, too. */
static bool is_bound_lazily(const struct elf *e)
{
	for (size_t i = 0; i < e->nr_slots; i++)
		if (*import_name(e, ELF64_R_SYM(e->slots[i].r_info)) && is_unbound(e, &e->slots[i]))
			return true;
	return false;
}

static unsigned calls_of_import(struct elf *e, const char *name, unsigned calls)
{
	const ElfW(Rela) * slot;

	if (!e->slots)
		read_slots(e);
	slot = slot_of(e, name);
	if (slot && is_bound_lazily(e))
		return is_unbound(e, slot) ? 0 : calls;
	/* A library, or a program that loads modules, only offers the call to other code. */
	return e->at->is_program && !has_import(e, "dlopen") ? calls : IPC_CALLS_UNKNOWN;
}

unsigned ipc_calls_of_file(int fd, const struct ipc_mapping *at)
{
	struct elf e = { .fd = fd, .at = at };
	unsigned calls = 0;

	if (pread(fd, &e.head, sizeof(e.head), 0) != sizeof(e.head) ||
	    memcmp(e.head.e_ident, ELFMAG, SELFMAG))
		return 0;
	if (!read_symbols(&e) || (at->is_program && !first_segment(&e, PT_INTERP)))
		calls = IPC_CALLS_UNKNOWN;
	else
		for (size_t i = 0; i < ARRAY_LEN(imports); i++)
			if (has_import(&e, imports[i].name))
				calls |= calls_of_import(&e, imports[i].name, imports[i].calls);
	free(e.segments);
	free(e.sections);
	free(e.symbols);
	free(e.names);
	free(e.slots);
	return calls;
}

struct scan {
	unsigned calls;
	int mem;
	struct stat program;
	uint64_t dev, ino; /* of the file before: a library has several mappings in a row */
};

static int scan_file(void *ctx, const struct held *h)
{
	_cleanup_close_ int fd = -1;
	struct scan *s = ctx;
	const struct ipc_mapping at = {
		.mem = s->mem,
		.start = h->start,
		.is_program = h->dev == s->program.st_dev && h->ino == s->program.st_ino,
	};

	if (!S_ISREG(h->mode) || h->shared || (h->dev == s->dev && h->ino == s->ino))
		return 0;
	s->dev = h->dev;
	s->ino = h->ino;
	fd = held_open(h);
	if (fd >= 0)
		s->calls |= ipc_calls_of_file(fd, &at);
	else if (errno != ENOENT)
		s->calls |= IPC_CALLS_UNKNOWN;
	return 0;
}

unsigned ipc_calls_of_process(pid_t pid)
{
	_cleanup_close_ int mem = -1;
	struct scan s = { 0 };

	if (stat(PROC_PATH("%d/exe", pid), &s.program))
		return 0; /* the process has ended */
	s.mem = mem = open(PROC_PATH("%d/mem", pid), O_RDONLY | O_CLOEXEC);
	held_maps(pid, scan_file, &s);
	return s.calls;
}
