/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdio.h>

#include "cluster/events/config_events.h"

static const struct config *seen;
static struct config *next;
static char lines[2 * EVENT_TEXT_MAX];

static void append(void *ctx, const struct event_draft *d)
{
	(void)ctx;
	snprintf(lines + strlen(lines), sizeof(lines) - strlen(lines), "%s;", d->text);
}

static void expect(const char *events)
{
	_cleanup_config_ const struct config *c = NULL;

	next->version++;
	c = config_copy(next);
	lines[0] = '\0';
	config_events_follow(&seen, c, append, NULL);
	cr_assert_str_eq(lines, events, "got %s", lines);
}

static void start(void)
{
	next = config_new();
	*config_add_node(next, 1) = (struct config_node){ 1, "a", "h", .state = NODE_UP };
	*config_add_node(next, 2) = (struct config_node){ 2, "b", "h", .state = NODE_UP };
	*config_add_fs(next, 1) = (struct config_fs){ 1,
						      "root",
						      .server = 2,
						      .members = { 1, 2 },
						      .nr_members = 2,
						      .in_sync = { 1, 2 },
						      .nr_in_sync = 2 };
	expect("");
}

static void finish(void)
{
	config_unref(seen);
	config_unref(next);
}

TestSuite(config_events, .init = start, .fini = finish);

Test(config_events, the_life_of_a_node)
{
	struct config_node *n = config_add_node(next, 3);

	*n = (struct config_node){ 3, "c", "h", .state = NODE_COMINGUP };
	expect("node-joined node=c node_id=3 address=h;");
	n->state = NODE_UP;
	expect("node-up node=c node_id=3 address=h;");
	n->use = NODE_DRAINED;
	expect("node-drained node=c node_id=3 address=h;");
	n->state = NODE_KCLEANUP;
	expect("node-down node=c node_id=3 address=h;");
	n->state = NODE_DOWN;
	expect("");
	next->nr_nodes--;
	expect("node-removed node=c node_id=3 address=h;");
}

Test(config_events, a_move_is_not_a_failover)
{
	next->fs[0].server = 1;
	expect("fs-moved fs=root from=b to=a;");
}

Test(config_events, a_failover_and_the_recovery)
{
	next->nodes[1].state = NODE_DOWN;
	expect("node-down node=b node_id=2 address=h;fs-unavailable fs=root;");
	next->fs[0].server = 1;
	next->fs[0].nr_in_sync = 1;
	expect("fs-failover fs=root from=b to=a;fs-available fs=root;replica-lost fs=root node=b;");
	next->fs[0].nr_in_sync = 2;
	expect("replica-synced fs=root node=b;");
}

Test(config_events, the_life_of_a_filesystem)
{
	struct config_fs *fs = config_add_fs(next, 2);

	*fs = (struct config_fs){ 2, "x", .members = { 1 }, .nr_members = 1 };
	expect("fs-created fs=x;replica-added fs=x node=a;");
	fs->name[0] = 'y';
	fs->nr_members = 0;
	expect("fs-renamed fs=y old_name=x;replica-removed fs=y node=a;");
	next->nr_fs--;
	expect("fs-destroyed fs=y;");
}

Test(config_events, a_replayed_configuration_gives_no_events)
{
	next->version = 0;
	next->fs[0].server = 1;
	expect("");
	next->fs[0].server = 2;
	expect("");
}
