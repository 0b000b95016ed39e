/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tenures in the service: takes and ships, recalls, and what the store keeps of them. */
#ifndef CFS_CFSD_TENURE_IO_H
#define CFS_CFSD_TENURE_IO_H

#include "cfsd/volume/request.h"

void tenure_io_take(struct request *r);
void tenure_io_ship(struct request *r);
void tenure_io_unowned(struct request *r);

/* Has a ship of R's session that was sent before it not been applied yet? */
bool tenure_io_overtakes(const struct request *r);
/* These recall what is in a request's way. True: there is something, and those in WAIT_OWNERS are tried again when a tenure has ended. */
/* The owner that the operation just run has met, if any. */
bool tenure_io_recall_met(struct volume *v);
/* Asks for all tenures back, but does not fence a connected mount that takes its time. */
void tenure_io_ask_all(struct volume *v);
/* Does a ship of SESSION (0: of any) wait until blocks are saved for a snapshot? */
bool tenure_io_is_held_back(const struct volume *v, uint64_t session);
/* All, or those that may have quota with a limit. No new one begins while R waits. */
bool tenure_io_recall_all(struct request *r, bool only_limited);
/* All, if the disks could not hold what they may still ship when R has taken BYTES. */
bool tenure_io_recall_for_room(struct request *r, uint64_t bytes);

/* The server stops without a successor, so connected mounts shall write back now. True: one has not yet. */
bool tenure_io_recall_for_stop(struct volume *v);

/* The session has opened anew. */
void tenure_io_attach(struct volume *v, uint64_t session, struct msg_session_open_rep *rep);
/* It has ended, and its key is gone. */
void tenure_io_forget(struct volume *v, uint64_t session);
int tenure_io_restore(void *v, const void *key, size_t klen, const void *val, size_t vlen);
/* volume_patience_ms() has gone on by WAITED_MS. */
void tenure_io_tick(struct volume *v, uint64_t waited_ms);

#endif
