/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The record of lost synced data: the replicated key `S data_loss`. It shows in the status until
 * an administrator acknowledges it. Older versions pass the key on without reading it.
 */
#ifndef CFS_CFSD_DATA_LOSS_H
#define CFS_CFSD_DATA_LOSS_H

#include <jansson.h>

#include "cfsd/volume/volume.h"
#include "wire/scrub.h"

/* At the server. The next tick stores it. CAUSES: bits of enum loss_cause. */
void data_loss_note(struct volume *v, unsigned causes);
/* Before store_recover(), which makes it durable. Any thread. */
int data_loss_store(struct store *s, unsigned causes);
/* Warns once in each term as primary that blocks are served although they fail their checksums. */
void data_loss_warn_uncertain(struct volume *v);
void data_loss_tick(struct volume *v);
/* Is there a loss that nobody has acknowledged? True in doubt. */
bool data_loss_is_open(struct volume *v);

/*
 * The loss of a shard volume stays hidden, because the other slots of its set make up for it
 * (cfsd/objects/shard_fill.h). The first function gives its causes and its number. The second
 * makes it show. The third ends it, unless it shows or there is a later one.
 */
unsigned data_loss_of_shards(struct volume *v, uint64_t *ret_number);
void data_loss_note_beyond_code(struct volume *v);
void data_loss_settle(struct volume *v, uint64_t number);

/* The field "loss" of wire/scrub.h. NULL: the record cannot be read. */
json_t *data_loss_json(struct volume *v);
/* -ESTALE: there is a later loss than the one with this NUMBER. */
int data_loss_acknowledge(struct volume *v, uint64_t number);

#endif
