/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/call.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/oracle/history.h"

static const char *names[NAMES_MAX] = { "f0", "f1", "f2", "f3", "d0", "d1" };
static unsigned nr_names = NAMES;

const char *name_text(unsigned name)
{
	return names[name];
}

int name_number(const char *text)
{
	for (int i = 0; i < NAMES; i++)
		if (!strcmp(names[i], text))
			return i;
	return -1;
}

unsigned name_add(const char *text)
{
	for (unsigned i = 0; i < nr_names; i++)
		if (!strcmp(names[i], text))
			return i;
	assert(nr_names < NAMES_MAX);
	names[nr_names] = strdup(text);
	return nr_names++;
}

unsigned name_count(void)
{
	return nr_names;
}

uint16_t call_stamp(const struct call *c)
{
	return c->repeats ? c->repeats->call->number : c->number;
}

/* The two bytes of NUMBER, over and over. */
void cells_fill(void *buf, unsigned count, uint16_t number)
{
	uint64_t word = number * UINT64_C(0x0001000100010001);

	for (size_t at = 0; at < (size_t)count * CELL_BYTES; at += sizeof(word))
		memcpy((char *)buf + at, &word, sizeof(word));
}

void cells_parse(const void *buf, unsigned count, uint16_t *ret_cells)
{
	const char *p = buf;

	for (unsigned i = 0; i < count; i++, p += CELL_BYTES) {
		memcpy(&ret_cells[i], p, sizeof(*ret_cells));
		if (memcmp(p, p + sizeof(*ret_cells), CELL_BYTES - sizeof(*ret_cells)))
			ret_cells[i] = CELL_GARBAGE;
	}
}

static void print_details(FILE *f, const struct call *c)
{
	if (c->kind == CALL_LOOKUP || (c->kind >= CALL_CREATE && c->kind <= CALL_RENAME))
		fprintf(f, "/%s", names[c->name]);
	if (c->other)
		fprintf(f, " to %" PRIu64, c->other);
	if (c->kind == CALL_RENAME)
		fprintf(f, "/%s", names[c->to]);
	if (c->first || c->count)
		fprintf(f, " cells %u+%u", c->first, c->count);
	if (c->mode)
		fprintf(f, " mode %o", c->mode);
	if (c->repeats)
		fprintf(f, ", for call %u", call_stamp(c));
	if (c->status) {
		fprintf(f, ": %s", strerror(-c->status));
		return;
	}
	if (c->ret_ino)
		fprintf(f, " is %" PRIu64, c->ret_ino);
	if (c->kind == CALL_STAT)
		fprintf(f, " links %u", c->ret_nlink);
	for (unsigned i = 0; c->kind == CALL_READ && i < c->count; i++)
		fprintf(f, " %u", c->ret_cells[i]);
	for (unsigned i = 0; i < NAMES; i++)
		if (c->ret_entries[i])
			fprintf(f, " %s=%" PRIu64, names[i], c->ret_entries[i]);
}

const char *call_text(const struct call *c)
{
	static const char *const kinds[] = { "lookup", "list", "stat",   "read",  "size",   "fsync", "syncfs", "create",   "open",
					     "mkdir",  "link", "unlink", "rmdir", "rename", "write", "append", "truncate", "chmod" };
	static char text[300];
	FILE *f = fmemopen(text, sizeof(text) - 1, "w");

	if (!f)
		return kinds[c->kind];
	fprintf(f, "call %u (%s %" PRIu64, c->number, kinds[c->kind], c->ino);
	print_details(f, c);
	fputc(')', f);
	fclose(f);
	return text;
}
