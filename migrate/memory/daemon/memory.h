/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The transfer of memory (docs/design/memory.md): what its three files share. */
#ifndef CFS_MIGRATE_MEMORY_H
#define CFS_MIGRATE_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "migrate/memory/pages.h"
#include "migrate/memory/precopy.h"
#include "migrate/move/transfer.h"

/* ---- memory_target.c ---- */

void memory_target_handlers(struct service *svc);
void memory_target_restore(struct target *t);
int memory_target_criu_started(struct target *t, struct criu_options *o);
void memory_target_restored(struct target *t);
void memory_target_release(struct target *t);
/* False if G's memory is complete. */
bool memory_is_filling(const struct guest *g, struct fill_status *ret_status);

/* ---- memory_loan.c: the memory that a lazy move leaves on the source ---- */

void memory_loan_handlers(struct service *svc);
/*
 * Keeps the memory of the processes that P has offered, which are stopped. DONE is called once with
 * 0 or -errno, unless -errno is returned.
 */
int memory_loan_open(struct source *s, const struct precopy *p,
		     void (*done)(struct source *s, int status));
/* After the last round of P: records what the target has to fetch. 0 or -errno. */
int memory_loan_record(struct source *s, const struct precopy *p);
void memory_loan_close(struct service *svc, uint64_t move);
uint64_t memory_loan_unfetched(struct service *svc);

#endif
