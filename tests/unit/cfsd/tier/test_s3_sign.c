/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cfsd/tier/s3_sign.h"
#include "cfsd/tier/seal.h"
#include "tests/lib/tier_sample.h"

Test(s3_sign, gives_the_signature_of_amazons_example)
{
	struct config_tier t = tier_sample();
	struct s3_request rq = { "GET" };
	struct s3_signed s;

	snprintf(t.access.endpoint, sizeof(t.access.endpoint), "https://s3.amazonaws.com");
	t.access.is_virtual_host = true;
	s3_query_add(&rq, "max-keys", "2");
	s3_query_add(&rq, "prefix", "J");
	cr_assert_eq(s3_sign(&t, &rq, 1369353600, &s), 0);
	cr_assert_str_eq(s.url, "https://examplebucket.s3.amazonaws.com/?max-keys=2&prefix=J");
	cr_assert_str_eq(strrchr(s.headers[0], '='),
			 "=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

Test(s3_sign, escapes_a_query_and_describes_a_body)
{
	const struct config_tier t = tier_sample();
	struct s3_request rq = { "POST", .body = { "abc", 3 } };
	struct s3_signed s;

	s3_query_add(&rq, "a", "x/+= ~\xe9");
	cr_assert_eq(s3_sign(&t, &rq, 0, &s), 0);
	cr_assert_str_eq(s.url, "https://s3.invalid/examplebucket?a=x%2F%2B%3D%20~%E9");
	cr_assert_str_eq(s.headers[1], "content-md5: kAFQmDzST7DWlj99KOF/cg==");
	cr_assert(strstr(s.headers[0],
			 "=content-md5;content-type;host;x-amz-content-sha256;x-amz-date,"));
}

Test(seal, notices_each_change_and_another_name_or_key)
{
	const uint8_t key[TIER_KEY_LEN] = { 1 }, other[TIER_KEY_LEN] = { 2 };
	uint8_t sealed[SEAL_OVERHEAD + 6], buf[sizeof(sealed)];
	const size_t len = sizeof(buf);

	memcpy(sealed + SEAL_HEAD, "plain", 6);
	cr_assert_eq(seal_close(key, "a", sealed, len, false), 0);
	cr_assert_null(memmem(sealed, len, "plain", 5));
	for (size_t i = 0; i < len; i++) {
		cr_assert_eq(seal_open(key, "a", memcpy(buf, sealed, len), i), -EIO);
		memcpy(buf, sealed, len);
		buf[i] ^= 1;
		cr_assert_eq(seal_open(key, "a", buf, len), -EIO);
	}
	cr_assert_eq(seal_open(key, "b", memcpy(buf, sealed, len), len), -EIO);
	cr_assert_eq(seal_open(other, "a", memcpy(buf, sealed, len), len), -EIO);
	cr_assert_eq(seal_open(key, "a", memcpy(buf, sealed, len), len), 0);
	cr_assert_str_eq((char *)buf + SEAL_HEAD, "plain");
	cr_assert_eq(seal_close(key, "a", buf, len, false), 0);
	cr_assert_arr_neq(buf, sealed, len, "the nonce is used again");
}

/* Another implementation made these bytes. Buckets hold this format for ever. */
Test(seal, opens_the_stored_format)
{
	uint8_t buf[] = "CFS1twelve bytes\x8f\xf5\x78\x44\xb9"
			"\x3e\xd6\x6e\x4f\xe2\xc7\xec\x68\x86\x47\x7f\x59\xd0\xdb\x6f\x45";

	cr_assert_eq(seal_open((uint8_t[TIER_KEY_LEN]){ 1 }, "a", buf, sizeof(buf) - 1), 0);
	cr_assert_arr_eq(buf + SEAL_HEAD, "plain", 5);
}
