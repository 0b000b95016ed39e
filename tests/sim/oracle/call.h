/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a program asked of the filesystem, and what it was told. One system call can be several of these: stat(2) finds an
 * inode under a name and then looks at that inode, and no filesystem does both at one moment.
 *
 * Contents are counted in cells. A write fills its cells with its own number, so each cell says who wrote it last.
 */
#ifndef CFS_TESTS_SIM_ORACLE_CALL_H
#define CFS_TESTS_SIM_ORACLE_CALL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Names are numbers. Those below FILE_NAMES are given to files, the others to directories. */
enum { FILE_NAMES = 4, NAMES = 6 };
/* Conflict names get the numbers from NAMES on, as they come. No program uses them. */
enum { NAMES_MAX = 160 };
enum { CELL_BYTES = 256, PAGE_CELLS = 16, FILE_CELLS = 128 };
enum { CELL_GARBAGE = UINT16_MAX }; /* nobody wrote such bytes */

enum call_kind {
	CALL_LOOKUP, /* name in ino is ret_ino */
	CALL_LIST,   /* ino has ret_entries */
	CALL_STAT,   /* ino has mode, ret_nlink, and count cells */
	CALL_READ,   /* count cells of ino from first on, within one page, are ret_cells */
	CALL_SIZE,   /* ino has from first to first + count cells */
	CALL_FSYNC,
	CALL_SYNCFS, /* of all that the machine has changed */
	/* The rest change something. */
	CALL_CREATE, /* name in ino: ret_ino */
	CALL_OPEN,   /* the same without O_EXCL */
	CALL_MKDIR,
	CALL_LINK, /* name in ino for the file other */
	CALL_UNLINK,
	CALL_RMDIR,
	CALL_RENAME,   /* name in ino becomes to in other */
	CALL_WRITE,    /* count cells from first on */
	CALL_APPEND,   /* count cells */
	CALL_TRUNCATE, /* to count cells */
	CALL_CHMOD,    /* mode */
};

struct call {
	enum call_kind kind;
	uint16_t number;
	const struct call *part_of; /* the first one of the same system call; NULL: this is it */
	uint32_t machine, uid;
	uint64_t ino, other;
	unsigned name, to, first, count, mode;

	int status;
	uint64_t ret_ino, ret_entries[NAMES];
	bool is_resumed; /* a listing that one mount daemon began and another ended */
	uint16_t ret_cells[PAGE_CELLS];
	unsigned ret_nlink;

	/* The history's own. */
	uint64_t called, answered; /* in its ticks; answered is UINT64_MAX as long as nobody knows the outcome */
	uint64_t called_us, answered_us;
	struct state *done;	   /* what a server made of it last */
	struct local_change *repeats; /* NULL: a program has made this call; else a mount, for that change (repeats.h) */
	bool is_in_place;	      /* as far as that mount says */
	struct local_change *local; /* NULL: its mount has not carried it out by itself */
	size_t earliest, place;	   /* among the moments: where it may have taken effect from, and where it did */
};

static inline bool call_writes(const struct call *c)
{
	return c->kind == CALL_WRITE || c->kind == CALL_APPEND;
}

static inline bool call_syncs(const struct call *c)
{
	return c->kind == CALL_FSYNC || c->kind == CALL_SYNCFS;
}

/* For people. Good until the next call. */
const char *call_text(const struct call *c);
const char *name_text(unsigned name);
/* -1: the model does not know of such a name. */
int name_number(const char *text);
/* The same for any name, which gets a number if it has none. */
unsigned name_add(const char *text);
/* All numbers so far are below this one. */
unsigned name_count(void);
/* What a write fills its cells with. */
uint16_t call_stamp(const struct call *c);
void cells_fill(void *buf, unsigned count, uint16_t number);
void cells_parse(const void *buf, unsigned count, uint16_t *ret_cells);

#endif
