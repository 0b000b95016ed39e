/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The pages that a target has received for a tree, and the list of those that it must have. */
#ifndef CFS_MIGRATE_INTAKE_H
#define CFS_MIGRATE_INTAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "migrate/memory/batch.h"
#include "migrate/memory/store.h"

struct intake_process {
	uint32_t pid;
	struct store store;
	struct ranges areas; /* that CRIU has left out */
	struct ranges pages; /* that existed in them; all others hold zeros */
	struct ranges exit_pages; /* that the kernel writes when a thread ends */
	uint64_t fetch_at; /* the pages below it have been asked for */
	struct intake_process *next;
};

/* Starts zeroed. */
struct intake {
	struct intake_process *procs;
	uint64_t total, absent; /* bytes, once it is sealed */
};

void intake_release(struct intake *in);
struct intake_process *intake_find(const struct intake *in, uint32_t pid);
/*
 * Reads batches from the stream FD until one has pid 0. A later copy of a page replaces an earlier
 * one. Blocking. Returns 0, -ECONNRESET if the stream ends first, or another -errno.
 */
int intake_receive(struct intake *in, int fd);
/* Reads the lists among the IMAGES, and drops the pages that no longer exist. 0 or -errno. */
int intake_seal(struct intake *in, const char *images);

/* ---- after a lazy move ---- */

/* Lists up to MAX absent pages of PROC from *AT on, and moves *AT past them. */
void intake_list_absent(const struct intake_process *proc, uint64_t *at, uint32_t max,
			struct page_list *ret);
/* Takes the absent pages out of a batch. 0, -EBADMSG or -ENOMEM. */
int intake_add_fetched(struct intake *in, const uint8_t *batch, size_t len);

#endif
