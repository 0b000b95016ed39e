/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a node notes about its own copy, in S keys that are never replicated or copied: a copy that is being made anew,
 * and whether the machine went down while the copy was in use (then what was not synced may be gone).
 */
#ifndef CFS_CFSD_COPY_STATE_H
#define CFS_CFSD_COPY_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cfsd/store/store.h"

/* Keys that belong to one copy: these, its position, what is to be removed. */
bool copy_state_is_key(const void *key, size_t klen);

/* Durable before anything of the copy is overwritten. 0 or -errno. */
int copy_state_mark_copying(struct store *s);
/* The copy is whole and ends at POS; durable. */
int copy_state_mark_whole(struct store *s, struct wire_logpos pos);
bool copy_state_is_copying(struct store *s);
/* Where the store ended before the resync that has not finished. Zeros: it had nothing, or is complete. */
struct wire_logpos copy_state_former_position(struct store *s);
/* Has that resync replaced no key yet? The batch that does must have copy_state_put_mixed(). */
bool copy_state_has_former_keys(struct store *s);
int copy_state_put_mixed(struct batch *b);
/* Sets the position of the copy, without applying anything, for what follows to be applied to. */
int copy_state_set_position(struct store *s, struct wire_logpos pos);

/* *ret_lost: the machine went down while the copy was in use, and nobody has dealt with that yet. 0 or -errno. */
int copy_state_power_lost(struct store *s, bool *ret_lost);
/* Writes were lost though the machine did not go down (a failed sync): from the next start on as after a loss of power. */
int copy_state_note_lost(struct store *s);
/* The same, and worse: a repair may have left out anything, also what was synced. */
int copy_state_note_repaired(struct meta *m);
bool copy_state_is_repaired(struct store *s);
/* The copy is in use from here on, in this boot; dealt with. */
int copy_state_note_opened(struct store *s);
/* Everything is synced, nothing will be changed any more. */
int copy_state_note_closed(struct store *s);

#endif
