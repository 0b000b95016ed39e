/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The primary reads from objects. An operation or a job gets -EREMOTE, and runs again when parts
 * have come. It keeps those that it has got, so it needs no room in the cache for all at once.
 */
#ifndef CFS_CFSD_OBJECTS_FETCH_H
#define CFS_CFSD_OBJECTS_FETCH_H

#include "cfsd/volume/request.h"

/* Makes the service's client and cache. 0 or -ENOMEM. */
int fetch_start(struct file_service *svc);
void fetch_stop(struct file_service *svc);

/* Lets VIEW read objects, and keep their parts in F. */
void fetch_attach(struct volume *v, struct fetched_parts *f, struct fs_view *view);
void fetch_release(struct fetched_parts *f);
/* After -EREMOTE: has F waited for less than MS? */
bool fetch_is_within(struct fetched_parts *f, uint64_t ms);
/* The same for a request. A mount asks again by itself, so that its caller can be killed. */
bool fetch_may_wait(struct request *r);
/* True if STATUS says that O cannot be read for good. Reports that, if a file still needs O. */
bool fetch_check_loss(struct volume *v, const struct wire_object *o, int status);
/* A mount was told of PARTS, so they are not cold. */
void fetch_note_told(struct volume *v, struct wire_blob parts);
/* Adds the objects that fetch_check_loss() has found missing to fs/objects/missing.h. */
void fetch_store_missing(struct volume *v);

#endif
