/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Restarts a process tree from a checkpoint. */
#ifndef CFS_MIGRATE_LOAD_H
#define CFS_MIGRATE_LOAD_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdint.h>

#include "migrate/guest/move.h"
#include "migrate/process/tree.h"

/* The id of a restarted job, from the node that loads it and the number of the move. */
#define LOAD_JOB_FORMAT "load-%u-%016" PRIx64

/* In the checkpoint of a virtual machine: a move_file for each backing file of its disk. */
#define SAVED_BACKING "backing"

struct service;

void load_handlers(struct service *svc);
bool load_goes_to(const struct service *svc, uint32_t node);
/* The caller of the restart MOVE, for guest_bind(). */
struct tree_proc load_caller(struct service *svc, uint64_t move);
/* What became of the move that starts it; MOVE_ABORT: nothing is known of it. */
enum move_verdict load_query(struct service *svc, uint64_t move);

/* Why a node of an older version refuses a virtual machine. */
#define VM_TOO_OLD "its CFS is too old for virtual machines: upgrade it, or choose another node"
/* Begins the note on a normal move of one. Any other note is a warning. */
#define VM_PAUSED "the virtual machine was paused for"

#endif
