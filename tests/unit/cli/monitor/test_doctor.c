/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verdict of cfs status --check and the findings of cfs doctor, for made-up clusters. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/monitor/doctor.h"
#include "cluster/local/shared.h"

enum { NODES = 3 };

static struct config *config;
static struct config_fs *root;
static enum serving serving;
static struct status status;
static struct doctor_node nodes[NODES];
static struct doctor doctor = { &status, nodes };

static void set_fact(size_t node, const char *key, const char *json)
{
	cr_assert_eq(json_object_set_new(nodes[node].facts, key,
					 json_loads(json, JSON_DECODE_ANY, NULL)),
		     0);
}

static void make_good_cluster(void)
{
	static const char *const trials[] = { "fuse",	     "loop_devices",   "cgroup2",
					      "userfaultfd", "write_tracking", "append_mapping" };

	status.config = status.health.config = config = config_new();
	root = config_add_fs(config, 1);
	*root = (struct config_fs){ .id = 1, .name = "root", .server = 1, .copies = NODES };
	for (uint32_t i = 0; i < NODES; i++) {
		struct config_node *n = config_add_node(config, i + 1);

		sprintf(n->name, "n%u", n->id);
		n->state = NODE_UP;
		root->members[root->nr_members++] = root->in_sync[root->nr_in_sync++] = n->id;
		status.health.map.ids[i] = n->id;
		status.health.map.has_answered[i] = true;
		nodes[i] = (struct doctor_node){ json_object(), .has_clock = true };
		set_fact(i, "version", "\"" PACKAGE_VERSION "\"");
		for (size_t k = 0; k < sizeof(trials) / sizeof(*trials); k++)
			set_fact(i, trials[k], "true");
		set_fact(i, "capabilities", "-1");
		set_fact(i, "users", "{\"root\": 0, \"sshd\": 101, \"ann\": 1000}");
		set_fact(i, "groups", "{}");
	}
	status.health.map.nr_sources = status.health.map.nr_targets = NODES;
	status.health.serving = &serving;
	status.quorum = true;
	serving = SERVING_YES;
}

TestSuite(verdict, .init = make_good_cluster);
TestSuite(doctor, .init = make_good_cluster);

static enum status_verdict verdict(void)
{
	status_judge(&status);
	return status.verdict;
}

Test(verdict, a_failed_link_is_blamed_on_its_own_node)
{
	struct health_map *m = &status.health.map;

	for (size_t i = 0; i < NODES; i++) {
		sprintf(config->nodes[i].host, "10.0.0.%zu", i + 1);
		sprintf(config->nodes[i].other_hosts, "10.1.0.%zu", i + 1);
		m->failed_hosts[0][i] = m->failed_hosts[i][0] = i > 0;
	}
	cr_assert_eq(verdict(), STATUS_DEGRADED);
	cr_assert_eq(json_array_size(status.problems), 1);
	cr_assert(strstr(json_string_value(
				 json_object_get(json_array_get(status.problems, 0), "text")),
			 "n1 at 10.0.0.1"));
}

Test(verdict, counts_only_replicas_that_were_asked_for)
{
	cr_expect_eq(verdict(), STATUS_HEALTHY);
	root->nr_in_sync = 1;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
	root->copies = 1;
	root->nr_members = 1;
	cr_expect_eq(verdict(), STATUS_HEALTHY);
}

Test(verdict, damage_counts_until_it_is_repaired)
{
	struct integrity it = { .fs = 1, .nr_replicas = 1 };

	status.integrity = &it;
	it.replicas[0].repaired = it.last.blocks_repaired = it.last.incomplete_steps = 1;
	cr_expect_eq(verdict(), STATUS_HEALTHY);
	it.replicas[0].damaged = 1;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
	it.replicas[0].damaged = 0;
	it.last.blocks_lost = 1;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
	status.integrity = NULL;
}

Test(verdict, a_single_node_is_healthy)
{
	struct health_risk risk = { .node = 1, .remedy = REMEDY_JOIN };

	config->nr_nodes = root->nr_members = root->nr_in_sync = 1;
	status.health =
		(struct health_report){ .risks = &risk, .nr_risks = 1, .serving = &serving };
	cr_expect_eq(verdict(), STATUS_HEALTHY);
	risk.remedy = REMEDY_WAIT;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
}

Test(verdict, a_machine_that_only_mounts_is_not_missed)
{
	struct config_node *n = config_add_node(config, NODES + 1);

	cr_expect_eq(verdict(), STATUS_HEALTHY);
	n->state = NODE_DOWN;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
}

Test(verdict, the_worst_problem_decides_and_comes_first)
{
	config->nodes[1].disk_full = true;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
	serving = SERVING_NO;
	cr_expect_eq(verdict(), STATUS_DOWN);
	cr_expect_str_eq(shared_text(json_array_get(status.problems, 0), "kind"), "not_served");
}

Test(verdict, a_closed_port_or_a_silent_server_degrades)
{
	serving = SERVING_UNKNOWN;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
	serving = SERVING_YES;
	status.health.map.states[0][1][PORT_MIGRATE] = PORT_SILENT;
	cr_expect_eq(verdict(), STATUS_DEGRADED);
}

/* One line "result: text" for each finding of CHECK. */
static const char *findings(const char *check)
{
	static char text[4096];
	size_t i, len = 0;
	json_t *f;

	status_judge(&status);
	json_decref(doctor.findings);
	doctor_judge(&doctor);
	json_array_foreach(doctor.findings, i, f) {
		const char *result = shared_text(f, "result");

		cr_expect_eq(strcmp(result, "ok") == 0, !*shared_text(f, "remedy"));
		if (strcmp(shared_text(f, "check"), check) == 0)
			len += (size_t)sprintf(text + len, "%s: %s\n", result,
					       shared_text(f, "text"));
	}
	cr_assert_gt(len, 0);
	return text;
}

static bool finds(const char *check, const char *text)
{
	return strstr(findings(check), text);
}

Test(doctor, an_older_node_is_named_and_not_taken_for_good)
{
	json_decref(nodes[1].facts);
	nodes[1] = (struct doctor_node){ .error = -ENOSYS };
	status.health.map.has_answered[1] = false;
	cr_expect(finds("nodes", "not checked: n2 runs an older version"));
	cr_expect(finds("links", "not checked: connections from n2"));
	cr_expect(finds("versions", "warning: cfsd on n2 is an older version"));
	cr_expect_str_eq(findings("clocks"), "ok: the clocks agree (2 of 3 nodes checked)\n");
	nodes[1].error = -ETIMEDOUT;
	cr_expect(finds("nodes", "not checked: n2 does not answer"));
	cr_expect(finds("versions", "ok:"));
}

Test(doctor, versions_are_compared_with_the_newest)
{
	status.has_version_mismatch = true;
	cr_expect(finds("versions", "warning: the versions of the nodes differ"));
	set_fact(0, "version", "\"99.9.0\"");
	set_fact(1, "version", "\"99.10.0\"");
	set_fact(2, "version", "\"99.10.0\"");
	cr_expect_str_eq(findings("versions"),
			 "warning: cfsd on n1 is version 99.9.0, not 99.10.0\n");
}

Test(doctor, what_is_left_of_an_upgrade_is_only_a_warning)
{
	status.upgrade = (struct upgrade_rest){
		8, 9, json_pack("[{s:s, s:s}]", "node", "n2", "path", "/cluster")
	};
	cr_expect(finds("level", "warning: the cluster is at level 8, so the features of level 9"));
	cr_expect(finds("level", "warning: the mount /cluster on n2 was made before"));
	cr_expect_eq(verdict(), STATUS_HEALTHY);
}

Test(doctor, a_wrong_clock_is_blamed_but_a_slow_answer_is_not)
{
	nodes[1].clock_offset_ms = 5000;
	nodes[2].clock_offset_ms = 5010;
	cr_expect(finds("clocks", "problem: the clock of n1 is 5s behind that of n2"));
	cr_expect_not(finds("clocks", "clock of n3"));
	nodes[0].clock_margin_ms = 4000;
	cr_expect(finds("clocks", "ok:"));
}

Test(doctor, kernels)
{
	cr_expect(finds("kernel", "ok:"));
	set_fact(0, "kernel", "\"6.1.0-40-amd64\"");
	cr_expect(finds("kernel", "ok:"), "the release says nothing");
	set_fact(0, "append_mapping", "null");
	cr_expect(finds("kernel", "ok:"), "another finding says why it was not tried");
	set_fact(0, "append_mapping", "false");
	set_fact(0, "write_tracking", "false");
	set_fact(0, "loop_devices", "false");
	cr_expect(finds("kernel", "warning: n1 lacks a kernel that can map"));
	cr_expect(finds("kernel", "warning: n1 lacks a kernel that tracks writes"));
	cr_expect(finds("kernel", "warning: n1 lacks loop devices, so it can mount only with"));
	set_fact(1, "fuse", "false");
	set_fact(1, "capabilities", "0");
	set_fact(2, "criu_problem", "\"criu is not installed\"");
	cr_expect(finds("kernel", "problem: n2 lacks /dev/fuse"));
	cr_expect(finds("kernel", "problem: cfsd on n2 lacks CAP_SYS_ADMIN"));
	cr_expect(finds("kernel", "warning: no process can move from or to n3"));
}

Test(doctor, a_kernel_that_was_not_tried_is_neither_good_nor_bad)
{
	json_object_del(nodes[1].facts, "loop_devices");
	json_object_del(nodes[1].facts, "write_tracking");
	json_object_del(nodes[1].facts, "append_mapping");
	set_fact(1, "loop", "false");
	cr_expect_str_eq(findings("kernel"), "not checked: n2 runs an older version of CFS, which "
					     "does not try all features of its kernel\n");
}

Test(doctor, disks)
{
	set_fact(0, "disk", "{\"dir\": \"/s\", \"size\": 100, \"free\": 10, \"inodes\": 0}");
	cr_expect(finds("disk", "ok:"));
	set_fact(0, "disk", "{\"dir\": \"/s\", \"size\": 100, \"free\": 9}");
	set_fact(1, "disk", "{\"dir\": \"/s\", \"inodes\": 100, \"free_inodes\": 4}");
	set_fact(2, "disk", "{\"dir\": \"/s\", \"error\": \"Input/output error\"}");
	cr_expect(finds("disk", "warning: /s on n1 has 9 B of 100 B free"));
	cr_expect(finds("disk", "problem: /s on n2 has 4 of 100 inodes free"));
	cr_expect(finds("disk", "problem: /s on n3 cannot be examined"));
}

Test(doctor, accounts)
{
	set_fact(1, "users", "{\"ann\": 1000, \"alias\": 1000, \"only-here\": 1001}");
	cr_expect(finds("accounts", "ok:"));
	set_fact(1, "users", "{\"sshd\": 102}");
	cr_expect_str_eq(findings("accounts"),
			 "warning: system users whose ids differ between nodes (1): sshd\n");
	set_fact(1, "users", "{\"ann\": 1001, \"bob\": 1000}");
	cr_expect_str_eq(findings("accounts"),
			 "problem: user ann has id 1001 on n2, but 1000 on n1\n"
			 "problem: user id 1000 is bob on n2, but ann on n1\n");
	json_object_del(nodes[2].facts, "groups");
	cr_expect(finds("accounts", "not checked: the list of groups on n3"));
}

static void set_transports(const char *node, const char *link)
{
	char text[1024];

	snprintf(text, sizeof(text), "{\"has_rdma\": %s, \"nodes\": [{%s}], \"links\": [{%s}]}",
		 *link || strstr(node, "require") ? "true" : "false", node, link);
	json_decref(status.transports);
	status.transports = json_loads(text, 0, NULL);
	cr_assert(status.transports);
}

#define OBSTACLE(name) "\"obstacle\": \"" name "\", \"cause\": \"why\", \"remedy\": \"how\""

Test(doctor, tcp_is_a_fault_only_with_an_unusable_device_or_if_rdma_is_required)
{
	set_transports("\"name\": \"n1\", " OBSTACLE("no_device"), "");
	cr_expect_str_eq(findings("rdma"),
			 "ok: no node reports an RDMA device, so all links use TCP\n");
	set_transports("\"name\": \"n1\", " OBSTACLE("off"), "");
	cr_expect_str_eq(findings("rdma"), "ok: n1 uses TCP: why\n");
	set_transports("\"name\": \"n1\", " OBSTACLE("memlock"), "");
	cr_expect_str_eq(findings("rdma"), "warning: n1 uses TCP: why\n");
	set_transports("\"name\": \"n1\", \"mode\": \"require\", " OBSTACLE("no_device"), "");
	cr_expect(finds("rdma", "problem: n1 uses TCP, although it requires RDMA"));
	set_transports("", "\"from\": \"n2\", " OBSTACLE("no_path"));
	cr_expect(finds("rdma", "warning: n2 to"));
	set_transports("", "\"from\": \"n2\", " OBSTACLE("no_device"));
	cr_expect(finds("rdma", "ok: n2 to"));
	set_transports("", "\"from\": \"n2\", \"required\": true, " OBSTACLE("no_device"));
	cr_expect(finds("rdma", "problem: n2 to"));
}

Test(doctor, a_summary_counts_repeated_findings_and_keeps_rare_ones)
{
	json_auto_t *summary = NULL;

	doctor.findings = json_array();
	doctor.check = "disk";
	for (char name[] = "host-a"; name[5] <= 'z'; name[5]++)
		doctor_report(&doctor, name[5] == 'x' ? DOCTOR_PROBLEM : DOCTOR_WARNING, name,
			      json_sprintf("%s has %d free", name, name[5]), "how");
	doctor_report(&doctor, DOCTOR_WARNING, NULL, json_string("another"), "how");
	summary = doctor_summarize(doctor.findings);
	cr_assert_eq(json_array_size(summary), 6);
	cr_expect(strstr(shared_text(json_array_get(summary, 3), "text"), "and 22 more"));
	cr_expect_str_eq(shared_text(json_array_get(summary, 4), "node"), "host-x");
	cr_expect_str_eq(shared_text(json_array_get(summary, 5), "text"), "another");
}
