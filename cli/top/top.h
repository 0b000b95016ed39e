/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The two forms of cfs top. Both return the exit status. */
#ifndef CFS_CLI_TOP_TOP_H
#define CFS_CLI_TOP_TOP_H

#include <stdint.h>

#include "cli/top/list.h"

struct top_options {
	struct query processes;
	uint64_t delay_ms;
	uint64_t iterations; /* 0: no end */
	bool json, no_color;
};

int top_batch(const struct top_options *o);
int top_interactive(const struct top_options *o);

#endif
