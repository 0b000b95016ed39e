/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The figures of a sample (sample.h) that are computed: percentages and totals. Pure. */
#ifndef CFS_CLI_TOP_RATES_H
#define CFS_CLI_TOP_RATES_H

#include "common/encoding/json.h"

/* Without a PREVIOUS sample, the use of the processors stays unknown. */
void rates_add(json_t *sample, const json_t *previous);

#endif
