/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The sums of 5,000 nodes, from the kernel's text on each node to the text that a mount shows. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "procfs-cluster/files.h"
#include "procfs-cluster/node/summarizer.h"
#include "procfs-cluster/query/summary_cache.h"
#include "tests/lib/tree_world.h"
#include "wire/text.h"

enum { READER = 4999 };

static const char *const kernel[NODE_FILE_NR] = {
	[NODE_FILE_stat] =
		"cpu  10 0 20 70 0 0 0 0 0 0\ncpu0 1\ncpu1 1\nintr 3 1 2\nctxt 4\nbtime 9000\n",
	[NODE_FILE_meminfo] =
		"MemTotal: 1000 kB\nMemFree: 0 kB\nHugePages_Total: 1\nHugepagesize: 2048 kB\n",
	[NODE_FILE_loadavg] = "0.01 1.00 2.50 2/100 4321\n",
	[NODE_FILE_uptime] = "100.00 0.50\n",
	[NODE_FILE_vmstat] = "pgfault 2\n",
};

static struct figures figures;
static struct wire_writer record, shown;
static struct summarizer summarizers[WORLD_VOTERS + 1]; /* the first is the reader's */
static struct summary_cache cache;
static uint32_t leader = 3;
static uint64_t ages_ms[WORLD_NODES + 1];
static unsigned nr_asked, nr_answers;

static void each_record(struct cluster *cl, cluster_load_fn fn, void *ctx)
{
	for (uint32_t id = 1; (void *)cl == &world.nodes[leader] && id <= WORLD_NODES; id++)
		fn(ctx, id, ages_ms[id], &(struct wire_blob){ record.buf, (uint32_t)record.len });
}

static void serve(uint32_t node, enum msg_type type, const void *req, rpc_done reply, void *ctx)
{
	nr_asked += type == MSG_proc_figures;
	if (type == MSG_proc_figures)
		reply(ctx, 0,
		      &(struct msg_proc_figures_rep){ 0, { record.buf, (uint32_t)record.len } });
	else
		summarizer_answer(&summarizers[node % READER], req, reply, ctx);
}

static void set_up(void)
{
	tree_world_init();
	world.serve = serve;
	for (unsigned file = 0; file < NODE_FILE_NR; file++)
		if (kernel[file])
			figures_parse(&figures, file, text_of(kernel[file], strlen(kernel[file])));
	cr_assert_eq(figures_put(&record, &figures, FIGURES_NR), 0);
	for (uint32_t i = 0; i <= WORLD_VOTERS; i++) {
		struct world_node *n = &world.nodes[i ?: READER];

		summarizers[i] = (struct summarizer){ &n->host, tree_calls_new(&n->host),
						      each_record, (void *)n };
	}
	cache = (struct summary_cache){ world.nodes[READER].host, READER, .with_rows = true };
}

TestSuite(sums, .init = set_up);

static void fetched(void *ctx, const struct summary *summary)
{
	(void)ctx;
	nr_answers += summary != NULL;
}

/* For two readers at once. Returns the number of nodes in the summary. */
static size_t fetch(void)
{
	nr_answers = nr_asked = 0;
	summary_cache_get(&cache, SUMMARY_FRESH_MS, fetched, NULL);
	summary_cache_get(&cache, SUMMARY_FRESH_MS, fetched, NULL);
	tree_world_run(20000);
	return nr_answers == 2 ? cache.summary.nr_rows : 0;
}

static const char *show(unsigned file)
{
	shown.len = 0;
	cr_assert_eq(summary_show(&cache.summary, file, &shown), 0);
	text_put(&shown, "", 1);
	return (const char *)shown.buf;
}

Test(sums, come_from_the_leader_alone)
{
	ages_ms[70] = 4000;
	cr_assert_eq(fetch(), WORLD_NODES);
	cr_expect_eq(nr_asked, 0);
	cr_expect_str_eq(show(NODE_FILE_meminfo),
			 "MemTotal:        5000000 kB\nMemFree:               0 kB\n"
			 "HugePages_Total:     5000\nHugepagesize:       2048 kB\n");
	cr_expect_str_eq(show(NODE_FILE_loadavg), "50.00 5000.00 12500.00 10000/500000 4321\n");
	cr_expect_str_eq(show(NODE_FILE_uptime), "104.00 2500.00\n");
	cr_expect_str_eq(show(NODE_FILE_vmstat), "pgfault 10000\n");
	cr_expect(strstr(show(NODE_FILE_stat), "cpu  50000 0 100000 350000 0 0 0 0 0 0\ncpu0 5 "));
	cr_expect(strstr(show(NODE_FILE_stat),
			 "\ncpu9999 5 0 10 35 0 0 0 0 0 0\nintr 15000\nctxt 20000\nbtime 9000\n"));
	cr_assert_eq(fetch(), WORLD_NODES);
	cr_expect_eq(world.nodes[1].nr_requests, 1, "the mount remembers the leader");
	cr_expect_eq(world.nodes[leader].nr_requests, 2);
}

Test(sums, have_no_old_records_and_no_nodes_that_are_down)
{
	ages_ms[100] = ages_ms[200] = SUMMARIZER_RECORD_MAX_MS + 1;
	world.nodes[200].is_silent = true;
	world.config->nodes[299].state = NODE_DOWN;
	cr_assert_eq(fetch(), WORLD_NODES - 2);
	cr_expect_eq(nr_asked, 1);
	cr_expect_eq(cache.summary.nr_missing, 1);
	cr_expect_eq(summary_find(&cache.summary, 100)->first_cpu, 198);
	cr_expect(!summary_find(&cache.summary, 200) && !summary_find(&cache.summary, 300));
}

Test(sums, are_complete_before_a_new_leader_has_records)
{
	cr_assert_eq(fetch(), WORLD_NODES);
	world.nodes[leader].is_silent = true;
	cr_expect_eq(fetch(), WORLD_NODES - 1);
	leader = 5;
	cr_expect_eq(fetch(), WORLD_NODES);
	cr_expect_eq(nr_asked, 0);
}

Test(sums, do_not_come_from_a_former_leader)
{
	for (uint32_t id = 1; id <= WORLD_NODES; id++)
		ages_ms[id] = FIGURES_EVERY_MS;
	cr_expect_eq(fetch(), WORLD_NODES);
	cr_expect_neq(cache.source, leader);
}

Test(sums, need_no_voter)
{
	for (uint32_t id = 1; id <= WORLD_VOTERS; id++)
		world.nodes[id].refusal = -EHOSTUNREACH;
	cr_expect_eq(fetch(), WORLD_NODES - WORLD_VOTERS);
	world.nodes[READER].refusal = -EHOSTUNREACH;
	cr_expect_eq(fetch(), 0, "an old summary is no answer");
}

Test(sums, refuse_a_torn_record)
{
	struct figures sums = { 0 };

	for (uint32_t len = 0; len < record.len; len++)
		cr_assert_eq(summary_add(&sums, &shown, 1, 0,
					 &(struct wire_blob){ record.buf, len }),
			     -EBADMSG);
	cr_expect_eq(shown.len, 0);
}

Test(sums, the_record_of_a_huge_old_machine_fits)
{
	memset(figures.version, 'v', sizeof(figures.version) - 1);
	for (unsigned i = 0; i < FIGURES_NR; i++)
		figures_set(&figures, i, 1ULL << 55);
	cr_assert_eq(figures_put(&shown, &figures, FIGURES_NR), 0);
	cr_expect_leq(shown.len, CLUSTER_LOAD_MAX);
}

Test(sums, a_record_has_the_latest_rate_and_a_steady_boot_time)
{
	struct figures next = figures;

	next.v[FIGURE_TICKS] += 90;
	next.v[FIGURE_TICKS + 3] += 10;
	next.v[FIGURE_BTIME]--;
	figures_follow(&next, &figures);
	cr_expect_eq(next.v[FIGURE_BUSY_PERMILLE], 900);
	cr_expect_eq(next.v[FIGURE_BTIME], 9000);
}
