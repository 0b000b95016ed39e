/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/mirror.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

static struct mirror m;
static struct mirror_place place = { MIRROR_NODE, 2, "net/snmp" }, got;

static void teardown(void)
{
	mirror_release(&m);
}

TestSuite(mirror, .fini = teardown);

Test(mirror, a_place_is_known_until_the_kernel_forgets_it)
{
	struct tree_node node;

	cr_assert_eq(mirror_node(&place, PATH_FILE, &node), 0);
	cr_assert_eq(mirror_place_of(&m, &node, &got), -ESTALE);
	cr_assert_eq(mirror_hold(&m, &node, &place), 0);
	cr_assert_eq(mirror_hold(&m, &node, &place), 0);
	mirror_forget(&m, tree_ino(&node), 1);
	cr_assert_eq(tree_node_of(tree_ino(&node), &node), 0);
	cr_assert_eq(mirror_place_of(&m, &node, &got), 0);
	cr_assert(got.scope == MIRROR_NODE && got.id == 2 && !strcmp(got.path, "net/snmp"));
	mirror_forget(&m, tree_ino(&node), 5);
	cr_assert_null(m.entries);
}

Test(mirror, two_places_never_share_a_number)
{
	struct mirror_place other = place;
	struct tree_node a, b;

	other.id = 3;
	mirror_node(&place, PATH_FILE, &a);
	mirror_node(&other, PATH_FILE, &b);
	cr_assert_neq(tree_ino(&a), tree_ino(&b));
	cr_assert_eq(mirror_hold(&m, &a, &place), 0);
	cr_assert_eq(mirror_hold(&m, &a, &other), -EEXIST);
}

Test(mirror, rows_that_have_a_place)
{
	cr_assert_eq(mirror_place_of(&m, &(struct tree_node){ .id = TREE_SYS_KERNEL }, &got), 0);
	cr_assert(got.scope == MIRROR_CLUSTER && !strcmp(got.path, "sys/kernel"));
	cr_assert_eq(mirror_place_of(&m, &(struct tree_node){ TREE_X_ns, false, 7, 0 }, &got), 0);
	cr_assert(got.scope == MIRROR_PROCESS && got.id == 7 && !strcmp(got.path, "ns"));
	cr_assert_eq(mirror_place_of(&m, &(struct tree_node){ .id = TREE_PID }, &got), -ENOENT);
	cr_assert_eq(mirror_place_of(&m, &(struct tree_node){ .id = TREE_CLUSTER }, &got), -ENOENT);
}

Test(mirror, bad_input)
{
	char name[PROC_PATH_MAX] = "";
	struct tree_node node;

	memset(name, 'x', sizeof(name) - 1);
	cr_assert_eq(mirror_descend(&place, name), -ENAMETOOLONG);
	cr_assert_str_eq(place.path, "net/snmp");
	cr_assert_eq(mirror_node(&place, '?', &node), -EBADMSG);
	cr_assert_eq(mirror_node(&place, PATH_LINK, &node), -EBADMSG, "it would resolve locally");
}
