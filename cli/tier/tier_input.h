/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a user says about a tier. Each function returns NULL, or what is wrong in words that quote
 * nothing of the input. config_tier_fault() checks the rest.
 */
#ifndef CFS_CLI_TIER_TIER_INPUT_H
#define CFS_CLI_TIER_TIER_INPUT_H

#include "cluster/config/config_tier.h"
#include "common/text.h"

/* s3://BUCKET[/PREFIX] */
const char *tier_input_url(struct config_tier *t, const char *url);
/* ENDPOINT and REGION may be NULL. If T has no endpoint either, REGION is one of AWS. */
const char *tier_input_address(struct config_tier *t, const char *endpoint, const char *region,
			       bool is_virtual_host);
/* Two lines, or the settings of one profile of AWS's tools. */
const char *tier_input_credentials(struct tier_access *a, struct text input);
/* The same from a file. "-" is standard input, where a terminal gets prompts. */
const char *tier_input_read_credentials(struct tier_access *a, const char *path);

#endif
