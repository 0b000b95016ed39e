/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>

#include "fuse/cache/acl_cache.h"

Test(acl_cache, answers_only_for_the_same_version)
{
	struct acl_cache c = { 0 };
	struct wire_blob got;

	cr_assert_not(acl_cache_get(&c, &(struct acl_version){ 0 }, &got));
	acl_cache_put(&c, &(struct acl_version){ 5, 2, 1 }, (struct wire_blob){ "old", 3 });
	acl_cache_put(&c, &(struct acl_version){ 5, 3, 1 }, (struct wire_blob){ "newer", 5 });
	cr_assert(acl_cache_get(&c, &(struct acl_version){ 5, 3, 1 }, &got));
	cr_assert(got.len == 5 && memcmp(got.p, "newer", 5) == 0);
	cr_assert_not(acl_cache_get(&c, &(struct acl_version){ 5, 2, 1 }, &got));
	cr_assert_not(acl_cache_get(&c, &(struct acl_version){ 5, 3, 2 }, &got));
	for (uint64_t ino = 6; ino < 20000; ino++)
		cr_assert_not(acl_cache_get(&c, &(struct acl_version){ ino, 3, 1 }, &got));
	acl_cache_release(&c);
}
