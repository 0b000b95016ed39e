/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the access key in the files that people get from an S3 service or keep for its clients:
 * settings (INI, shell, YAML), CSV, JSON, or the two bare values. Pure.
 */
#ifndef CFS_CLI_TIER_CREDENTIALS_H
#define CFS_CLI_TIER_CREDENTIALS_H

#include "cluster/config/config_tier.h"
#include "common/text.h"

enum { CREDENTIALS_WHY_MAX = 512 };

/*
 * Sets the key id and the secret of A. If PROFILE is NULL, it takes the only profile that has a
 * key, or else the one called default. RET_WHY quotes nothing of INPUT but the names of profiles.
 */
bool credentials_parse(struct tier_access *a, struct text input, const char *profile,
		       char ret_why[CREDENTIALS_WHY_MAX]);

#endif
