/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The setting "spread" as users give it. */
#ifndef CFS_CLI_SPREAD_MODE_H
#define CFS_CLI_SPREAD_MODE_H

#include <stdbool.h>
#include <stdint.h>

/* Gives an enum spread_mode. */
bool spread_mode_parse(const char *text, uint64_t *ret_mode);
/* For a new filesystem: $CFS_SPREAD, or else auto. False after saying why ("cfs VERB: ..."). */
bool spread_mode_default(const char *verb, uint8_t *ret_mode);

#endif
