/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides how long a replica keeps the entries of its journal (cfsd/disk/key_journal.h). */
#ifndef CFS_CFSD_VOLUME_JOURNAL_TRIM_H
#define CFS_CFSD_VOLUME_JOURNAL_TRIM_H

#include "cfsd/volume/volume.h"

void journal_trim_tick(struct volume *v);

#endif
