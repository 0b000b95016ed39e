/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The transfers by number. Apart from transfer.c, because every transfer calls that file. */
#ifndef CFS_MIGRATE_TRANSFER_LIST_H
#define CFS_MIGRATE_TRANSFER_LIST_H

#include "migrate/move/transfer.h"

extern const struct transfer *const transfer_list[TRANSFERS_MAX];

#endif
