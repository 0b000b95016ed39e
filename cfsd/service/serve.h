/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Serving begins and ends; and what a server does that nobody has asked for. */
#ifndef CFS_CFSD_SERVE_H
#define CFS_CFSD_SERVE_H

#include "cfsd/volume/volume.h"

/* FRESH: another node may have served since this one did, so sessions, tokens and locks are read from the store. */
int serve_start(struct volume *v, uint64_t epoch, bool fresh);
/* Refuses all that was admitted. v->serving stays, for the lease may come back. */
void serve_stop(struct volume *v);
void serve_forget(struct volume *v);
void serve_tick(struct volume *v);

#endif
