/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs drain says about the jobs that depend on the node, and its verdict. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdio.h>
#include <sys/param.h>

#include "cli/fs/drain.h"

#define JOB "  7 (solver, root)"
#define WARNING "node1: warning: these jobs still depend on it. If it stops:\n" JOB " on node2\n"
#define CONTINUES \
	"node1: if it stops, these jobs continue, but wait when they use its local files, and " \
	"cannot report to a parent there:\n" JOB "\n"
#define INPUT_ENDS \
	"    pipe (standard input): its input ends\n" \
	"      remedy: restart it with </dev/null or </cluster/FILE, or let it finish\n"

static struct config config = { .level = 9 };
static struct cli_node cli = { .config = &config };

TestSuite(drain_show, .init = cr_redirect_stdout);

/* DEPENDS has pairs of a kind and a detail, and ends with NULL. */
static void show(const char *restart, const char *const *depends)
{
	json_t *list = json_array();
	struct drain d = { .cli = &cli, .node.name = "node1" };

	for (; *depends; depends += 2)
		json_array_append_new(list, json_pack("{ss ss}", "kind", depends[0], "detail",
						      depends[1]));
	d.processes = json_pack("[{si si ss ss ss ss so}]", "pid", 7, "uid", 0, "command", "solver",
				"state", "away", "node", "node2", "restart", restart, "depends",
				list);
	drain_show_dependents(&d, true);
	fflush(stdout);
	json_decref(d.processes);
}

Test(drain_show, a_job_with_nothing_open_gets_no_warning)
{
	show("no", (const char *[]){ "parent", "process 5", "directory", "/tmp", NULL });
	cr_expect_stdout_eq_str(CONTINUES);
}

Test(drain_show, a_listener_is_noted_without_a_warning)
{
	show("no", (const char *[]){ "file", "/home/ann/results", "unix-socket",
				     "/tmp/tmux-0/default listening", NULL });
	cr_expect_stdout_eq_str(CONTINUES "    unix-socket (/tmp/tmux-0/default listening): nobody "
					  "reaches it there until the node is back\n");
}

Test(drain_show, an_input_pipe_ends_no_job)
{
	show("no", (const char *[]){ "pipe", "standard input", NULL });
	cr_expect_stdout_eq_str(WARNING INPUT_ENDS);
}

Test(drain_show, each_effect_has_one_line)
{
	show("no", (const char *[]){ "pipe", "standard input", "pipe", "standard output", "parent",
				     "process 5", "pipe", "standard error", NULL });
	cr_expect_stdout_eq_str(
		WARNING INPUT_ENDS
		"    pipe (standard output, standard error): its next output ENDS it by SIGPIPE\n"
		"      remedy: restart it with >>/cluster/FILE 2>&1, or let it finish\n"
		"    parent (process 5): its exit status is lost\n");
}

Test(drain_show, a_job_that_dies_with_its_parent_gets_a_warning)
{
	show("tied", (const char *[]){ "parent", "process 5", NULL });
	cr_expect_stdout_eq_str(WARNING
				"    parent (process 5): it is KILLED, and not restarted\n"
				"      remedy: restart it without --tty and with </dev/null\n");
}

Test(drain_show, a_kind_of_a_later_release_gets_a_warning)
{
	show("no", (const char *[]){ "device", "/dev/x", NULL });
	cr_expect_stdout_eq_str(
		WARNING "    device (/dev/x): it loses this\n      remedy: let it finish\n");
}

static bool is_at_risk(const char *state, const char *restart, const char *kind, const char *detail)
{
	json_auto_t *processes = json_pack("[{ss ss ss s[{ss ss}]}]", "state", state, "kind", "job",
					   "restart", restart, "depends", "kind", kind, "detail",
					   detail);

	return drain_assess(&(struct drain){ .cli = &cli, .processes = processes });
}

Test(drain_show, what_comes_back_with_the_node_is_no_risk)
{
	cr_expect_not(is_at_risk("moved", "no", "file", "/home/ann/results"));
	cr_expect_not(is_at_risk("moved", "no", "socket", "tcp 10.0.0.1:80 listening"));
	cr_expect_not(is_at_risk("away", "no", "socket", "any that it opens"));
	cr_expect_not(is_at_risk("movable", "no", "unix-socket", "/tmp/tmux-0/default listening"));
	cr_expect_not(is_at_risk("moved", "standby", "pipe", "standard output"));
	cr_expect_not(is_at_risk("ended", "no", "pipe", "standard output"));
}

Test(drain_show, an_older_relay_does_not_bring_a_listener_back)
{
	config.level = 8;
	cr_expect(is_at_risk("moved", "no", "unix-socket", "/tmp/tmux-0/default listening"));
	cr_expect_not(is_at_risk("moved", "no", "socket", "tcp 10.0.0.1:80 listening"));
}

Test(drain_show, what_ends_with_the_node_is_a_risk)
{
	cr_expect(is_at_risk("moved", "no", "pipe", "standard output"));
	cr_expect(is_at_risk("away", "no", "pipe", "standard input"));
	cr_expect(is_at_risk("movable", "no", "terminal", "controlling terminal"));
	cr_expect(is_at_risk("moved", "no", "socket", "tcp 10.0.0.1:4000 to 10.0.0.9:5432"));
	cr_expect(is_at_risk("moved", "no", "socket", "tcp 10.0.0.1:80 listening (and more)"));
	cr_expect(is_at_risk("moved", "no", "unix-socket", "/run/db connected"));
	cr_expect(is_at_risk("moved", "tied", "parent", "process 5"));
	cr_expect(is_at_risk("failed", "no", "parent", "process 5"));
	cr_expect(is_at_risk("stays", "no", "parent", "process 5"));
}

/* ---- the verdict ---- */

static struct config_node nodes[4];
static struct config_fs filesystems[16];

static void add_nodes(uint32_t nr)
{
	config.nodes = nodes;
	config.fs = filesystems;
	config.nr_nodes = nr;
	for (uint32_t i = 0; i < nr; i++) {
		nodes[i] =
			(struct config_node){ .id = i + 1, .state = NODE_UP, .use = NODE_STORES };
		snprintf(nodes[i].name, sizeof(nodes[i].name), "node%u", i + 1);
	}
}

/* Its replicas are on the first nodes. A name with a dot makes a data volume. */
static void add_fs(const char *name, uint8_t copies)
{
	struct config_fs *fs = &filesystems[config.nr_fs++];

	*fs = (struct config_fs){ .copies = copies, .is_data = *name == '.' };
	snprintf(fs->name, sizeof(fs->name), "%s", name);
	for (uint32_t id = 1; id <= MIN(copies, config.nr_nodes); id++)
		fs->members[fs->nr_members++] = fs->in_sync[fs->nr_in_sync++] = id;
}

static const char *verdict(size_t nr_at_risk, bool fails)
{
	static struct drain d;
	json_auto_t *processes = json_pack("[{si ss}]", "pid", 6, "command", "safe");

	for (size_t i = 0; i < nr_at_risk; i++)
		json_array_append_new(processes, json_pack("{si ss sb}", "pid", 7 + (int)i,
							   "command", "solver", "at_risk", true));
	d = (struct drain){ .cli = &cli, .node = nodes[0], .processes = processes };
	drain_judge(&d, fails);
	return d.verdict;
}

Test(drain_show, a_spare_node_takes_all_replicas)
{
	add_nodes(4);
	add_fs("root", 3);
	add_fs(".data-1", 3);
	cr_expect_str_eq(
		verdict(0, false),
		"node1 can be drained, and every filesystem would keep its number of replicas.");
	cr_expect_str_eq(
		verdict(1, false),
		"node1 can be drained, but the job 7 (solver) may not outlive a reboot of node1.");
}

Test(drain_show, a_declared_job_that_stays_is_named)
{
	json_auto_t *declared = json_pack("[{ss ss} {ss ss}]", "name", "web", "state", "movable",
					  "name", "pin", "state", "stays");
	struct drain d = { .cli = &cli, .declared = declared, .nr_declared_left = 1 };

	add_nodes(4);
	d.node = nodes[0];
	drain_judge(&d, false);
	cr_expect_str_eq(d.verdict,
			 "node1 can be drained, but the job pin would be down while node1 is.");
}

Test(drain_show, a_dead_node_is_said_to_be_down)
{
	add_nodes(4);
	nodes[0].state = NODE_DOWN;
	cr_expect_str_eq(verdict(0, false), "node1 can be drained, but not all jobs could be "
					    "checked, because node1 is down.");
}

Test(drain_show, a_drained_node_is_said_to_be_drained)
{
	add_nodes(4);
	nodes[0].use = NODE_DRAINED;
	cr_expect_str_eq(verdict(0, false), "node1 is already drained.");
	add_fs("root", 3);
	cr_expect_str_eq(verdict(0, false), "node1 is already being drained.");
}

Test(drain_show, data_volumes_are_not_counted_as_filesystems)
{
	add_nodes(3);
	add_fs("root", 3);
	add_fs("scratch", 2);
	add_fs("home", 3);
	for (int i = 0; i < 8; i++)
		add_fs(".data-1", 3);
	cr_expect_str_eq(
		verdict(0, false),
		"node1 can be drained, but the filesystems root and home, including spread "
		"data, would continue with one replica fewer, because only 2 other nodes "
		"store files.");
}

Test(drain_show, jobs_and_replicas_share_one_sentence)
{
	add_nodes(2);
	for (const char *name = "abcde"; *name; name++)
		add_fs((char[]){ *name, 0 }, 3);
	cr_expect_str_eq(
		verdict(2, true),
		"A drain would be incomplete, so do not reboot node1 yet: the jobs 7 (solver) "
		"and 8 (solver) may not outlive a reboot of node1, "
		"and the filesystems a, b, c and 2 more would continue "
		"with ONE REPLICA, because only one other node stores files.");
}

Test(drain_show, a_drain_waits_for_a_node_that_it_needs)
{
	add_nodes(4);
	add_fs("scratch", 1);
	nodes[3].state = NODE_DOWN;
	cr_expect_null(strstr(verdict(0, false), "wait"));
	add_fs("root", 3);
	cr_expect_str_eq(
		verdict(0, false),
		"node1 can be drained, but the drain would wait for node4, which is down.");
	nodes[0].state = NODE_DOWN;
	cr_expect_not_null(strstr(verdict(0, false), "wait for node1"));
}
