/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdio.h>

#include "cluster/config/config_job.h"
#include "cluster/events/config_events.h"

static const struct config *seen;
static struct config *next;
static struct event_draft last; /* without its pointer to the text */
static char lines[2 * EVENT_TEXT_MAX];

static void append(void *ctx, const struct event_draft *d)
{
	(void)ctx;
	last = *d;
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

/* The job web of user 1000, with one copy that is ready on the node b. */
static struct config_copy *add_ready_job(void)
{
	struct wire_writer def = { 0 }, changes = { 0 }, command = { 0 };
	struct wire_job_change change = { 1000, "web" };
	struct cmd_jobs_change cmd = { .revision = 1 };
	struct config_copy *copy;

	wire_put_job_definition(&def, &(struct wire_job_definition){ .count = 1,
								     .after = "",
								     .apart = "",
								     .calendar = "",
								     .addresses = "",
								     .limits = "" });
	change.definition = wire_blob_of(&def);
	wire_put_job_change(&changes, &change);
	cmd.changes = wire_blob_of(&changes);
	config_cmd_encode(&command, CMD_jobs_change, &cmd);
	next->level = CONFIG_JOB_LEVEL;
	cr_assert_eq(config_apply(next, command.buf, command.len, next->version + 1), 0);
	wire_writer_release(&def);
	wire_writer_release(&changes);
	wire_writer_release(&command);
	expect("job-added name=web uid=1000;");
	copy = next->jobs[0].copies;
	*copy = (struct config_copy){ .run = 1, .state = COPY_RUNNING, .node = 2 };
	expect("");
	copy->state = COPY_READY;
	expect("copy-ready name=web uid=1000 copy=1 run=1 node=b;");
	return copy;
}

static void remove_jobs(void)
{
	config_jobs_free(next);
	next->jobs = NULL;
	next->nr_jobs = 0;
}

Test(config_events, the_life_of_a_declared_job)
{
	struct config_copy *copy = add_ready_job();

	copy->node = 1;
	expect("");
	copy->state = COPY_FINISHED;
	expect("copy-finished name=web uid=1000 copy=1 run=1 node=a;");
	copy->run = 2;
	expect("copy-finished name=web uid=1000 copy=1 run=2 node=a;");
	next->jobs[0].revision++;
	next->jobs[0].wish = JOB_WISH_STOP;
	*copy = (struct config_copy){ .run = 3, .state = COPY_STOPPED, .node = 1 };
	expect("job-changed name=web uid=1000 wish=stop;"
	       "copy-stopped name=web uid=1000 copy=1 run=3 node=a;");
	remove_jobs();
	expect("job-removed name=web uid=1000;");
}

Test(config_events, only_the_owner_sees_why_a_copy_has_failed)
{
	struct config_copy *copy = add_ready_job();

	copy->state = COPY_FAILED;
	strcpy(copy->reason, "a secret\n");
	expect("copy-failed name=web uid=1000 copy=1 run=1 node=b reason=a secret\\012;");
	cr_expect_eq(last.event.owner, 1000);
	cr_expect_str_eq(last.text + last.event.public_len, " reason=a secret\\012");
	cr_expect_eq(last.keeper, 2);
}

Test(config_events, a_restart_in_the_same_change_does_not_hide_the_end)
{
	struct config_copy *copy = add_ready_job();

	*copy = (struct config_copy){ .run = 2, .state = COPY_STARTING, .node = 1, .restarts = 1 };
	expect("copy-lost name=web uid=1000 copy=1 run=1 node=b;");
	cr_expect_eq(last.keeper, 0, "a dead node cannot keep an event");
	*copy = (struct config_copy){
		.run = 3, .state = COPY_READY, .node = 2, .restarts = 2, .reason = "x"
	};
	expect("copy-failed name=web uid=1000 copy=1 run=2 node=a reason=x;"
	       "copy-ready name=web uid=1000 copy=1 run=3 node=b;");
	copy->state = COPY_LOST;
	expect("copy-lost name=web uid=1000 copy=1 run=3 node=b;");
}

Test(config_events, a_restart_for_a_dead_home_node_is_no_failure)
{
	*add_ready_job() = (struct config_copy){ .run = 2,
						 .state = COPY_STARTING,
						 .node = 1,
						 .restarts = 1,
						 .reason = "x",
						 .cause = COPY_CAUSE_HOME_DOWN };
	expect("copy-stopped name=web uid=1000 copy=1 run=1 node=b reason=x;");
}

Test(config_events, a_job_that_is_removed_stops_first)
{
	add_ready_job();
	next->jobs[0].revision++;
	next->jobs[0].wish = JOB_WISH_REMOVE;
	expect("");
	remove_jobs();
	expect("copy-stopped name=web uid=1000 copy=1 run=1 node=b;job-removed name=web uid=1000;");
}
