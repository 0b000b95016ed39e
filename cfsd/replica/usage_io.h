/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How a volume is used, for the leader and for those who ask. */
#ifndef CFS_CFSD_USAGE_IO_H
#define CFS_CFSD_USAGE_IO_H

#include "cfsd/volume/volume.h"

/* As wire/types.def says; its fs is 0 unless the volume serves or is being copied. */
struct wire_usage usage_io_now(struct volume *v);
/* What the files of an intact replica count for in quotas. */
uint64_t usage_io_bytes(struct volume *v);

#endif
