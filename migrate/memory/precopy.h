/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the source knows about the memory of a tree: which pages the target has, and which are to be
 * sent next. See docs/design/memory.md. One thread at a time; all but the first function block.
 */
#ifndef CFS_MIGRATE_PRECOPY_H
#define CFS_MIGRATE_PRECOPY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "migrate/memory/ranges.h"
#include "migrate/process/tree.h"

#define PRECOPY_ROUNDS_MAX 8
#define PRECOPY_NOTE_MAX 200

/* Is another round worth it? Round ROUND, from 1, has sent BYTES, and the one before it BEFORE. */
bool precopy_goes_on(unsigned round, uint64_t bytes, uint64_t before);

struct precopy_process {
	struct tree_proc id;
	int uffd, mem; /* -1: none */
	struct remaps *remaps; /* if it has a uffd */
	int track_error; /* why it has no uffd */
	struct ranges offered; /* the areas that CRIU may leave out */
	struct ranges current; /* what the target has, or gets in this round, as of the last scan */
	struct ranges unsent; /* in this round */
	struct ranges stale; /* of `current`: may have changed unseen, or could not be read */
};

/* The caller zeroes it and sets the first four members. */
struct precopy {
	const char *program; /* cfs-pages */
	pid_t root;
	pid_t spared; /* a thread that must not be interrupted; 0: none */
	bool lazy; /* nothing is tracked, and the target fetches the pages later */

	struct precopy_process *procs;
	size_t nr;
	size_t next; /* the next batch begins in this process, at this address */
	uint64_t next_address;
	uint64_t left; /* bytes in this round */
	uint64_t lent; /* bytes that the target has to fetch */
	bool is_last_round;
	char note[PRECOPY_NOTE_MAX]; /* why much of the memory has to go in the pause; "": none */
};

/* False if every process of TREE is so small that CRIU copies it faster. */
bool precopy_is_worth_it(const struct tree *tree);
/* Begins a round while the tree runs. Returns 0 or -errno, as all that follow. */
int precopy_scan(struct precopy *p);
bool precopy_has_offer(const struct precopy *p);
int precopy_write_offer(const struct precopy *p, const char *images);
/* Begins the last round, after the dump of TREE, and writes PAGES_FILE and EXIT_FILE. */
int precopy_scan_last(struct precopy *p, const struct tree *tree, const char *images);
/* Reads the round's next batch into BUF (batch.h). Returns its length; 0 at the end. */
ssize_t precopy_next_batch(struct precopy *p, uint8_t *buf);
/* Allows further rounds after a last one that was read completely. */
void precopy_continue(struct precopy *p);
/* Ends the tracking, which takes 20 ms for each gigabyte. */
void precopy_release(struct precopy *p);

#endif
