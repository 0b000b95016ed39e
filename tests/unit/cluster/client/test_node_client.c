/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>

#include "cluster/client/node_client.h"
#include "common/cleanup.h"
#include "common/file_tree.h"
#include "tests/lib/tmpdir.h"
#include "wire/tls/tls.h"

static struct tmpdir dir;
static struct node_client c;

static void set_up(void)
{
	tmpdir_make(&dir);
	c.state_dir = dir.path;
}

static void tear_down(void)
{
	tls_identity_free(c.tls);
	config_unref(c.config);
	tmpdir_remove(&dir);
}

TestSuite(node_client, .init = set_up, .fini = tear_down);

static uint64_t make_node(void)
{
	struct node_identity id = {
		.id = 1, .cluster_name = "test", .name = "node1", .host = "127.0.0.1", .port = 7480
	};

	cr_assert_eq(state_dir_init(dir.path, &id), 0);
	return id.cluster_id;
}

Test(node_client, speaks_as_a_client_of_its_node)
{
	const uint64_t cluster = make_node();
	const struct tls_identity *first;

	cr_assert_eq(node_client_load(&c), 0);
	cr_assert_eq(c.self.cluster_id, cluster);
	cr_assert_eq(c.self.node_id, 1);
	cr_assert_eq(c.self.role, RPC_ROLE_CLIENT);
	cr_assert_str_eq(c.self.node_name, "node1");
	cr_assert_null(c.config);
	node_client_recall(&c);
	cr_assert_not_null(config_node_by_id(c.config, 1));

	first = c.tls;
	cr_assert_eq(node_client_load(&c), 0);
	cr_assert(first && c.tls == first);
}

Test(node_client, tells_a_missing_identity_from_missing_keys)
{
	_cleanup_free_ char *keys = file_join(dir.path, "tls");

	cr_assert_eq(node_client_load(&c), -ENOENT);
	cr_assert_eq(c.id.id, 0);
	make_node();
	cr_assert_eq(file_remove_tree(keys), 0);
	cr_assert_lt(node_client_load(&c), 0);
	cr_assert_eq(c.id.id, 1);
}
