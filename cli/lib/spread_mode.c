/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/spread_mode.h"

#include <stdlib.h>

#include "cluster/config/config.h"
#include "common/escape.h"
#include "common/input.h"

bool spread_mode_parse(const char *text, uint64_t *ret_mode)
{
	bool is_on;

	if (input_is(input_of(text), "auto"))
		*ret_mode = SPREAD_AUTO;
	else if (input_flag(input_of(text), &is_on) == 0)
		*ret_mode = is_on ? SPREAD_ON : SPREAD_OFF;
	else
		return false;
	return true;
}

bool spread_mode_default(const char *verb, uint8_t *ret_mode)
{
	const char *text = getenv("CFS_SPREAD");
	uint64_t mode = SPREAD_AUTO;

	if (text && *text && !spread_mode_parse(text, &mode)) {
		print_error("cfs %s: CFS_SPREAD is %s: set it to on, off or auto, or unset it\n",
			    verb, text);
		return false;
	}
	*ret_mode = (uint8_t)mode;
	return true;
}
