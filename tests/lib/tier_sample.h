/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A valid tier, with the credentials of the examples in Amazon's documentation. */
#ifndef CFS_TESTS_LIB_TIER_SAMPLE_H
#define CFS_TESTS_LIB_TIER_SAMPLE_H

#include "cluster/config/config_tier.h"

static inline struct config_tier tier_sample(void)
{
	return (struct config_tier){
		.id = 1,
		.name = "cold",
		.bucket = "examplebucket",
		.prefix = "p",
		.folder = 7,
		.key = { 1, 2, 3 },
		.access = { .endpoint = "https://s3.invalid",
			    .region = "us-east-1",
			    .key_id = "AKIAIOSFODNN7EXAMPLE",
			    .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" },
		.is_default = true,
	};
}

#endif
