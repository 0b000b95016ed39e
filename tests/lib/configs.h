/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Configurations in tests. */
#ifndef CFS_TESTS_CONFIGS_H
#define CFS_TESTS_CONFIGS_H

#include <string.h>

#include "cluster/config.h"
#include "common/cleanup.h"

static inline bool configs_are_equal(const struct config *a, const struct config *b)
{
	_cleanup_free_ void *x = NULL, *y = NULL;
	size_t xlen, ylen;

	return !config_encode(a, &x, &xlen) && !config_encode(b, &y, &ylen) && xlen == ylen && !memcmp(x, y, xlen);
}

#endif
