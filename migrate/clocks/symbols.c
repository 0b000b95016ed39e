/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/symbols.h"

#include <elf.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "migrate/clocks/site.h"

#define CHAIN_MAX 256

/* The start of DT_GNU_HASH. A Bloom filter, the buckets and the chains follow. */
struct gnu_hash {
	uint32_t nr_buckets, first_symbol, bloom_words, bloom_shift;
};

static int read_dynamic(struct symbols *lib, const Elf64_Phdr *segment)
{
	Elf64_Dyn entries[64] = { 0 };

	if (space_read(lib->space, lib->base + segment->p_vaddr, entries,
		       MIN(sizeof(entries), segment->p_memsz)))
		return -ENOEXEC;
	for (size_t i = 0; i < ARRAY_LEN(entries) && entries[i].d_tag != DT_NULL; i++) {
		uint64_t address = entries[i].d_un.d_ptr;

		/* The dynamic linker relocates these entries, except in the vDSO. */
		if (address < lib->base)
			address += lib->base;
		if (entries[i].d_tag == DT_GNU_HASH)
			lib->hash = address;
		else if (entries[i].d_tag == DT_HASH)
			lib->sysv_hash = address;
		else if (entries[i].d_tag == DT_SYMTAB)
			lib->table = address;
		else if (entries[i].d_tag == DT_STRTAB)
			lib->names = address;
	}
	return (lib->hash || lib->sysv_hash) && lib->table && lib->names ? 0 : -ENOEXEC;
}

int symbols_open(struct symbols *lib, const struct space *space, uint64_t base)
{
	Elf64_Phdr segments[32];
	Elf64_Ehdr head;

	*lib = (struct symbols){ .space = space, .base = base };
	if (!base || space_read(space, base, &head, sizeof(head)) ||
	    memcmp(head.e_ident, ELFMAG, SELFMAG) || head.e_ident[EI_CLASS] != ELFCLASS64 ||
	    head.e_machine != SITE_MACHINE || head.e_phnum > ARRAY_LEN(segments) ||
	    space_read(space, base + head.e_phoff, segments, head.e_phnum * sizeof(*segments)))
		return -ENOEXEC;
	for (size_t i = 0; i < head.e_phnum; i++)
		if (segments[i].p_type == PT_DYNAMIC)
			return read_dynamic(lib, &segments[i]);
	return -ENOEXEC;
}

static bool read_function(const struct symbols *lib, uint32_t index, const char *name,
			  struct function *ret_function)
{
	size_t len = strlen(name) + 1;
	char found[64];
	Elf64_Sym sym;

	if (len > sizeof(found) ||
	    space_read(lib->space, lib->table + index * sizeof(sym), &sym, sizeof(sym)) ||
	    ELF64_ST_TYPE(sym.st_info) != STT_FUNC ||
	    space_read(lib->space, lib->names + sym.st_name, found, len) ||
	    memcmp(found, name, len))
		return false;
	*ret_function = (struct function){ lib->base + sym.st_value, sym.st_size };
	return true;
}

static int read_word(const struct symbols *lib, uint64_t array, uint32_t index, uint32_t *ret_word)
{
	return space_read(lib->space, array + index * sizeof(uint32_t), ret_word, sizeof(uint32_t));
}

/* For arm64's vDSO, which has few symbols and may lack DT_GNU_HASH. DT_HASH has their number. */
static int search_all(const struct symbols *lib, const char *name, struct function *ret_function)
{
	uint32_t nr;

	if (read_word(lib, lib->sysv_hash, 1, &nr))
		return -ENOEXEC;
	for (uint32_t i = 0; i < MIN(nr, CHAIN_MAX); i++)
		if (read_function(lib, i, name, ret_function))
			return 0;
	return -ENOEXEC;
}

int symbols_find(const struct symbols *lib, const char *name, struct function *ret_function)
{
	uint32_t hash = 5381, index, link = 0;
	uint64_t buckets, chains;
	struct gnu_hash head;

	if (!lib->hash)
		return search_all(lib, name, ret_function);
	for (const char *p = name; *p; p++)
		hash = hash * 33 + (uint8_t)*p;
	if (space_read(lib->space, lib->hash, &head, sizeof(head)) || !head.nr_buckets)
		return -ENOEXEC;
	buckets = lib->hash + sizeof(head) + head.bloom_words * sizeof(uint64_t);
	chains = buckets + head.nr_buckets * sizeof(uint32_t);
	if (read_word(lib, buckets, hash % head.nr_buckets, &index) || index < head.first_symbol)
		return -ENOEXEC;
	/* A link is the hash of its symbol. Its lowest bit ends the chain. */
	for (int i = 0; i < CHAIN_MAX && !(link & 1); i++, index++) {
		if (read_word(lib, chains, index - head.first_symbol, &link))
			break;
		if ((link | 1) == (hash | 1) && read_function(lib, index, name, ret_function))
			return 0;
	}
	return -ENOEXEC;
}
