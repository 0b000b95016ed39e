/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a user says about a tier. A function that returns text returns NULL, or what is wrong in
 * words that quote nothing of the input. config_tier_fault() checks the rest.
 */
#ifndef CFS_CLI_TIER_TIER_INPUT_H
#define CFS_CLI_TIER_TIER_INPUT_H

#include "cli/tier/credentials.h"

/* s3://BUCKET[/PREFIX] */
const char *tier_input_url(struct config_tier *t, const char *url);
/* ENDPOINT and REGION may be NULL. If T has no endpoint either, REGION is one of AWS. */
const char *tier_input_address(struct config_tier *t, const char *endpoint, const char *region,
			       bool is_virtual_host);
/* credentials_parse() for a file. "-" is standard input, where a terminal gets prompts. */
bool tier_input_credentials(struct tier_access *a, const char *path, const char *profile,
			    char ret_why[CREDENTIALS_WHY_MAX]);

#endif
