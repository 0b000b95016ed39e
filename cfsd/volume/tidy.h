/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives back the memory of a replica's old records, and keeps its metadata cheap to scan. */
#ifndef CFS_CFSD_TIDY_H
#define CFS_CFSD_TIDY_H

#include "cfsd/volume/volume.h"

void tidy_tick(struct volume *v);

#endif
