/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "cli/tier/tier_input.h"
#include "common/bytes.h"
#include "tests/lib/tier_sample.h"

static struct config_tier t;

static bool takes(const char *url, const char *endpoint, const char *region)
{
	t = tier_sample();
	*t.prefix = *t.access.endpoint = *t.access.region = '\0';
	return !tier_input_url(&t, url) && !tier_input_address(&t, endpoint, region, false) &&
	       !config_tier_fault(&t);
}

Test(tier_input, addresses)
{
	const char *bad_urls[] = { "b",		  "s3://",     "s3://k:s@b",
				   "s3://b/a//c", "s3://b/..", "s3://b/a c" };
	const char *bad_endpoints[] = { NULL, "", "ftp://h", "k:s@h", "h/path", "h:", "[::1" };

	cr_assert(takes("S3://b/x/y/\r", "h:9000/", NULL));
	cr_assert_str_eq(t.prefix, "x/y");
	cr_assert_str_eq(t.access.endpoint, "https://h:9000");
	cr_assert(takes("s3://b", "http://[::1]:80", NULL) && !t.access.is_virtual_host);
	cr_assert(takes("s3://b", NULL, "eu-west-1") && t.access.is_virtual_host);
	cr_assert_str_eq(t.access.endpoint, "https://s3.eu-west-1.amazonaws.com");
	cr_assert(takes("s3://b.c", NULL, "eu-west-1") && !t.access.is_virtual_host);
	for (size_t i = 0; i < ARRAY_LEN(bad_urls); i++)
		cr_assert_not(takes(bad_urls[i], "h", NULL), "%s", bad_urls[i]);
	for (size_t i = 0; i < ARRAY_LEN(bad_endpoints); i++)
		cr_assert_not(takes("s3://b", bad_endpoints[i], NULL), "%zu", i);
}
