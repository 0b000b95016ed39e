/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Stores the access times that a mount sends. Nothing depends on an atime being current, so the
 * mounts that cache one are told afterwards, and keep their tokens.
 */
#ifndef CFS_CFSD_ATIME_IO_H
#define CFS_CFSD_ATIME_IO_H

#include "cfsd/volume/request.h"

void atime_io_touch(struct request *r);

#endif
