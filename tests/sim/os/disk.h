/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node's disk with a filesystem on it, in memory. It knows of every page, size and name what programs see and what is
 * durable, and a loss of power leaves some state in between: the rules D1... of ../README.md. disk_calls.c has the system calls
 * over it, so the product's stores and LevelDB run on it as they are.
 */
#ifndef CFS_TESTS_SIM_OS_DISK_H
#define CFS_TESTS_SIM_OS_DISK_H

#include <sys/types.h>

#include "tests/sim/world.h"

/* Node N's disk is mounted at DISK_MOUNTS "N". No real machine has that: a call that is not caught fails and harms nothing. */
#define DISK_MOUNTS "/simulated/node"

/* Its added disk has the number N + DISK_ADDED. */
enum { DISK_ADDED = 10 };

enum { DISK_PAGE = 4096, DISK_PAGES = 1 << 18, DISK_NAME_MAX = 32 };

enum disk_access { DISK_READ = 1, DISK_WRITE = 2, DISK_SYNC = 4 };

struct disk_name {
	char name[DISK_NAME_MAX];
	struct disk_file *file;
	struct disk_name *next;
};

/* A file or a directory. Its memory goes with the run. */
struct disk_file {
	struct disk *disk;
	struct disk_file *parent;
	char *path; /* that it was made with */
	bool is_dir, is_removed;
	bool is_copy; /* a directory that was restored file by file (cluster/identity/origin.h) */
	uint64_t size, early_size, durable_size;
	uint64_t nr_pages; /* that are no holes */
	uint64_t begun_us, written_to; /* when its first byte was last written, and where the last write ended */
	struct disk_page *pages;
	struct disk_name *names, *durable_names;
	struct disk_change *changes; /* that lead from the durable names to the others */
};

struct disk {
	struct world *w;
	uint32_t node;
	struct disk_file *root;
	unsigned nr_cache_losses;
	uint64_t used, foreign; /* pages: of its files, and of somebody else who fills it */

	/* What faults set. */
	uint64_t sync_us;     /* a sync takes up to so long */
	uint64_t stuck_until; /* whoever accesses it in one of the ways in `stuck` waits until then */
	unsigned stuck;
	unsigned fails;	      /* the next access of one of these kinds gets EIO, */
	const char *fails_in; /* if the path contains this, */
	unsigned fails_after; /* but so many succeed first. */
	uint64_t fails_for_us, failing_until; /* So long after that, the others fail too. */
	bool loses_all;			      /* that is not durable, at the next loss of power */

	unsigned nr_errors; /* EIO and ENOSPC that it has answered */
	bool is_damaged;    /* by disk_corrupt() or disk_break_page() */
};

struct disk *disk_new(struct world *w, uint32_t node);
uint64_t disk_free_pages(const struct disk *d);
void disk_lose_power(struct disk *d);

struct disk_file *disk_find(const struct disk_file *dir, const char *name);
/* PATH is relative, and may be empty. NULL: there is no such file. */
struct disk_file *disk_lookup(struct disk_file *dir, const char *path);
struct disk_file *disk_create(struct disk_file *dir, const char *name, bool is_dir);
void disk_remove(struct disk_file *dir, const char *name);
void disk_rename(struct disk_file *dir, const char *from, const char *to);

size_t disk_read(struct disk_file *f, void *buf, size_t len, uint64_t off);
/* O_DIRECT: clean pages come from the medium. Dirty ones are read as they are, and are not durable afterwards. */
size_t disk_read_direct(struct disk_file *f, void *buf, size_t len, uint64_t off);
/* How much there was room for. BUF NULL: only the room is taken. */
size_t disk_write(struct disk_file *f, const void *buf, size_t len, uint64_t off);
void disk_punch(struct disk_file *f, uint64_t off, uint64_t end);
void disk_truncate(struct disk_file *f, uint64_t size);
/* As SEEK_HOLE or SEEK_DATA; -ENXIO. */
off_t disk_seek(struct disk_file *f, uint64_t off, bool hole);

void disk_sync(struct disk_file *f);
/* D4: what was to be written counts as clean, and is not durable. */
void disk_sync_in_vain(struct disk_file *f);
/* D4: clean pages from OFF up to END are read from the disk again. */
void disk_uncache(struct disk_file *f, uint64_t off, uint64_t end);
/* D6: inverts the bits of MASK on the medium, within one page that is written back. The cache keeps the good bytes. */
void disk_corrupt(struct disk_file *f, uint64_t off, const uint8_t *mask, size_t len);
/* D6: the page at OFF cannot be read until it is overwritten whole. */
void disk_break_page(struct disk_file *f, uint64_t off);
/* How many of these bytes come before the first such page. */
size_t disk_readable(struct disk_file *f, size_t len, uint64_t off);
/* FN for F and then for all that is below it. */
void disk_walk(struct disk_file *f, void (*fn)(struct disk_file *f));

/* ---- disk_calls.c ---- */
/* At DISK_MOUNTS "NUMBER". */
void disk_mount(struct disk *d, uint32_t number);
/* For files.c, which has the calls that other kinds of files know, too. They answer as the C library does. */
bool disk_has_path(const char *path);
bool disk_has_fd(int fd);
ssize_t disk_call_read(int fd, void *buf, size_t len);
ssize_t disk_call_write(int fd, const void *buf, size_t len);
int disk_call_close(int fd);

#endif
