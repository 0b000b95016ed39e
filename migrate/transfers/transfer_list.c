/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/transfers/transfer_list.h"

const struct transfer *const transfer_list[TRANSFERS_MAX] = {
#define TRANSFER(number, name) [number] = &name##_transfer,
#include "migrate/move/transfers.def"
#undef TRANSFER
};
