/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "cfsd/core/shutdown.h"
#include "cluster/config/tree_shape.h"

enum { NODES_MAX = 5 };

static struct config *config;

static void free_config(void)
{
	config_unref(config);
	config = NULL;
}

TestSuite(shutdown, .fini = free_config);

/* A letter for each node from 1 on: v votes, r has the replica of the one filesystem in sync, b
 * both, - neither. */
static void make_cluster(const char *roles)
{
	struct config_fs *fs;

	free_config();
	config = config_new();
	cr_assert_not_null(config);
	fs = config_add_fs(config, 1);
	cr_assert_not_null(fs);
	for (uint32_t id = 1; roles[id - 1]; id++) {
		struct config_node *n = config_add_node(config, id);

		cr_assert_not_null(n);
		n->state = NODE_UP;
		n->voter = strchr("vb", roles[id - 1]) != NULL;
		if (strchr("rb", roles[id - 1]))
			fs->in_sync[fs->nr_in_sync++] = id;
	}
}

/* A letter for each node's phase: Running, Stopping, Finished, Unknown, Gone. */
static enum shutdown_verdict decide_on(uint32_t self, const char *letters, uint64_t waited_ms,
				       const struct config_node **ret_node)
{
	static const char names[] = "RSFUG";
	enum shutdown_phase phases[NODES_MAX + 1] = { 0 };
	struct shutdown_view view = { config, self, phases, strlen(letters) + 1, waited_ms };

	for (size_t i = 0; letters[i]; i++)
		phases[i + 1] = (enum shutdown_phase)(strchr(names, letters[i]) - names);
	return shutdown_decide(&view, ret_node);
}

static enum shutdown_verdict decide(const char *letters, uint64_t waited_ms)
{
	const struct config_node *node;

	return decide_on(1, letters, waited_ms, &node);
}

Test(shutdown, one_node_of_a_healthy_cluster_does_not_wait)
{
	make_cluster("bbb");
	cr_assert_eq(decide("FRR", 0), SHUTDOWN_NOT_NEEDED);
	make_cluster("bbbvv");
	cr_assert_eq(decide("FSRRR", 0), SHUTDOWN_NOT_NEEDED);
}

Test(shutdown, a_node_without_vote_and_replica_does_not_wait)
{
	make_cluster("-bbb");
	cr_assert_eq(decide("FSSU", 0), SHUTDOWN_NOT_NEEDED);
}

Test(shutdown, the_only_node_does_not_wait)
{
	make_cluster("b");
	cr_assert_eq(decide("F", 0), SHUTDOWN_ALL_FINISHED);
}

Test(shutdown, all_wait_for_the_slowest_node)
{
	const struct config_node *node;

	make_cluster("bbb");
	cr_assert_eq(decide("FSS", 0), SHUTDOWN_WAIT);
	cr_assert_eq(decide_on(1, "FFS", SHUTDOWN_STOPPING_MS - 1, &node), SHUTDOWN_WAIT);
	cr_assert_eq(node->id, 3);
	cr_assert_eq(decide("FFS", SHUTDOWN_STOPPING_MS), SHUTDOWN_TIMED_OUT);
	cr_assert_eq(decide("FFF", 0), SHUTDOWN_ALL_FINISHED);
	cr_assert_eq(decide("FGF", 0), SHUTDOWN_ALL_FINISHED);
}

Test(shutdown, a_witness_waits_for_its_vote_alone)
{
	make_cluster("vbb");
	cr_assert_eq(decide("FGS", 0), SHUTDOWN_WAIT);
}

Test(shutdown, the_last_replica_waits_without_a_vote)
{
	make_cluster("rvvv-");
	cr_assert_eq(decide("FRRRS", SHUTDOWN_RUNNING_MS), SHUTDOWN_WAIT);
	make_cluster("rbvv-");
	cr_assert_eq(decide("FRRRS", 0), SHUTDOWN_NOT_NEEDED);
}

Test(shutdown, a_node_that_keeps_running_delays_a_reboot_only_briefly)
{
	make_cluster("bbb");
	cr_assert_eq(decide("FRG", SHUTDOWN_RUNNING_MS - 1), SHUTDOWN_WAIT);
	cr_assert_eq(decide("FRG", SHUTDOWN_RUNNING_MS), SHUTDOWN_TIMED_OUT);
}

Test(shutdown, nobody_waits_without_a_quorum)
{
	make_cluster("bbb-");
	cr_assert_eq(decide("FGGS", 0), SHUTDOWN_NO_QUORUM);
}

Test(shutdown, a_silent_node_counts_only_while_it_is_up)
{
	make_cluster("bbb");
	cr_assert_eq(decide("FFU", SHUTDOWN_UNKNOWN_MS - 1), SHUTDOWN_WAIT);
	cr_assert_eq(decide("FFU", SHUTDOWN_UNKNOWN_MS), SHUTDOWN_TIMED_OUT);
	config->nodes[2].state = NODE_DOWN;
	cr_assert_eq(decide("FFU", 0), SHUTDOWN_ALL_FINISHED);
}

Test(shutdown, a_stopping_node_that_goes_silent_counts_until_it_is_down)
{
	enum shutdown_phase phases[] = { 0, PHASE_FINISHED, PHASE_FINISHED, PHASE_STOPPING };
	struct shutdown_view view = { NULL, 1, phases, 4, SHUTDOWN_STOPPING_MS - 1 };
	const struct config_node *node;

	make_cluster("bbb");
	view.config = config;
	for (int i = 0; i < 2; i++) {
		phases[3] = shutdown_phase_after(phases[3], -ETIMEDOUT, 0);
		cr_assert_eq(shutdown_decide(&view, &node), SHUTDOWN_WAIT);
	}
	config->nodes[2].state = NODE_DOWN;
	cr_assert_eq(shutdown_decide(&view, &node), SHUTDOWN_ALL_FINISHED);
	/* A node that answers has only lost its lease, and still has changes to write. */
	phases[3] = shutdown_phase_after(phases[3], 0, PHASE_STOPPING);
	cr_assert_eq(shutdown_decide(&view, &node), SHUTDOWN_WAIT);
}

Test(shutdown, nodes_may_join_and_be_removed_meanwhile)
{
	const struct config_node *node;

	make_cluster("bbb");
	cr_assert_eq(decide("FF", 0), SHUTDOWN_ALL_FINISHED);
	cr_assert_eq(decide_on(4, "SSS", 0, &node), SHUTDOWN_NOT_NEEDED);
}

static bool can_serve(const char *roles, const char *phases)
{
	unsigned voters = 0, votes = 0, replicas = 0;

	for (size_t i = 0; roles[i]; i++) {
		voters += strchr("vb", roles[i]) != NULL;
		votes += strchr("vb", roles[i]) && phases[i] != 'G';
		replicas += strchr("rb", roles[i]) && phases[i] != 'G';
	}
	return votes * 2 > voters && replicas;
}

/* Every combination of phases, and all nodes that may leave do so at the same moment. */
Test(shutdown, no_combination_takes_the_cluster_from_a_node_that_uses_it)
{
	static const char *const clusters[] = { "bbb--", "bbbvv", "vvvrr", "br---", "rvbv-" };

	for (size_t c = 0; c < sizeof(clusters) / sizeof(clusters[0]); c++) {
		make_cluster(clusters[c]);
		for (unsigned combination = 0; combination < 1u << 2 * NODES_MAX; combination++) {
			char before[NODES_MAX + 1] = "", after[NODES_MAX + 1] = "";
			const struct config_node *node;

			for (unsigned i = 0; i < NODES_MAX; i++)
				before[i] = after[i] = "RSFG"[combination >> 2 * i & 3];
			for (unsigned i = 0; i < NODES_MAX; i++)
				if (before[i] == 'F' &&
				    decide_on(i + 1, before, 0, &node) != SHUTDOWN_WAIT)
					after[i] = 'G';
			if (strpbrk(before, "RS") && can_serve(clusters[c], before))
				cr_assert(can_serve(clusters[c], after), "%s: %s became %s",
					  clusters[c], before, after);
		}
	}
}

static unsigned nr_asked;

static void finish_node(void *phases, const struct config_node *n)
{
	((enum shutdown_phase *)phases)[n->id] = PHASE_FINISHED;
	nr_asked++;
}

Test(shutdown, a_large_cluster_is_asked_in_portions)
{
	enum { PARTNERS = 3, NODES = 1 + PARTNERS + SHUTDOWN_CLIENTS_AT_ONCE + 7 };
	static const unsigned clients[] = { 0, SHUTDOWN_CLIENTS_AT_ONCE, 7, 0 };
	enum shutdown_phase phases[NODES + 1] = { PHASE_RUNNING };
	char roles[NODES + 1] = "bbvr";
	size_t cursor = 0;

	memset(roles + 4, '-', NODES - 4);
	make_cluster(roles);
	config->level = TREE_LEVEL;
	for (uint64_t i = 0; i < 4; i++) {
		struct shutdown_view view = { config, 1, phases, NODES + 1,
					      i * SHUTDOWN_CLIENTS_AFTER_MS };

		nr_asked = 0;
		shutdown_choose(&view, 0, &cursor, finish_node, phases);
		cr_assert_eq(nr_asked, PARTNERS + clients[i]);
	}
}
