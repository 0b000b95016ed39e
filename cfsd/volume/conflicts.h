/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names conflict files (fs/reapply/guard.h) in the log, in an event and in the status. */
#ifndef CFS_CFSD_CONFLICTS_H
#define CFS_CFSD_CONFLICTS_H

#include <jansson.h>

#include "cfsd/volume/volume.h"

void conflicts_announce(struct volume *v, const struct wire_conflict *c);
/* The field `conflicts` of wire/scrub.h, or NULL. It drops the keys of those that are gone. */
json_t *conflicts_json(struct volume *v);

#endif
