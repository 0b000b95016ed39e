/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Declared jobs in the configuration. */
#include <criterion/criterion.h>
#include <errno.h>

#include "cluster/config/config_recover.h"
#include "tests/lib/configs.h"
#include "tests/lib/job_config.h"

static struct config *c;

static void set_up(void)
{
	c = cluster_of(3);
	c->level = CONFIG_JOB_LEVEL;
	cr_assert_eq(add_job(c, 0, "db", (struct wire_job_definition){ 0 }), 0);
}

/* Each test ends with a round trip. */
static void tear_down(void)
{
	_cleanup_config_ const struct config *again = NULL;
	_cleanup_free_ void *bytes = NULL;
	size_t len;

	cr_assert_eq(config_encode(c, &bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len, &again), 0);
	cr_assert(configs_are_equal(c, again));
	for (size_t i = 0; i < c->nr_nodes; i++)
		cr_assert_eq(c->nodes[i].nr_copies, again->nodes[i].nr_copies);
	config_unref(c);
}

TestSuite(config_job, .init = set_up, .fini = tear_down);

static int send_report(uint64_t expected, uint32_t node, struct wire_copy_report news)
{
	struct wire_writer w = { 0 };
	int r;

	news.addresses = news.reason = "";
	wire_put_copy_report(&w, &news);
	r = apply_command(c, CMD_jobs_report,
			  &(struct cmd_jobs_report){ node, expected, c->version + 100, 1,
						     wire_blob_of(&w) });
	wire_writer_release(&w);
	return r;
}

static int report_at(uint64_t expected, uint32_t node, struct copy_id id, enum copy_news what)
{
	return send_report(expected, node,
			   (struct wire_copy_report){ id.job, id.index, id.run, (uint8_t)what });
}

/* Returns whether the node holds the copy afterwards. */
static bool report(uint32_t node, struct copy_id id, enum copy_news what)
{
	cr_assert_eq(report_at(c->nodes[node - 1].job_stamp, node, id, what), 0);
	return config_copy_by_id(c, id) && config_copy_is_held(config_copy_by_id(c, id), node);
}

#define DB(run) ((struct copy_id){ 1, 0, run })

Test(config_job, a_new_run_needs_a_copy_without_holders)
{
	cr_assert(report(1, DB(1), COPY_NEWS_CLAIM));
	cr_assert_not(report(2, DB(1), COPY_NEWS_CLAIM));
	cr_assert_not(report(2, DB(2), COPY_NEWS_CLAIM));
	cr_assert(report(2, DB(1), COPY_NEWS_JOIN));
	cr_assert_eq(apply_command(c, CMD_jobs_evict, &(struct cmd_jobs_evict){ 1, 1 }), 0);
	cr_assert_eq(apply_command(c, CMD_jobs_evict, &(struct cmd_jobs_evict){ 1, 1 }), -EAGAIN);
	cr_assert_not(report(3, DB(2), COPY_NEWS_CLAIM));
	cr_assert_not(report(2, DB(1), COPY_NEWS_RELEASE));
	cr_assert_eq(c->jobs[0].copies[0].state, COPY_LOST);
	cr_assert_not(report(2, DB(1), COPY_NEWS_JOIN));
	cr_assert(report(3, DB(2), COPY_NEWS_CLAIM));
}

Test(config_job, a_run_knows_with_which_node_the_one_before_was_lost)
{
	report(2, DB(1), COPY_NEWS_CLAIM);
	cr_assert_eq(c->jobs[0].copies[0].lost_with, 0);
	cr_assert_eq(apply_command(c, CMD_jobs_evict, &(struct cmd_jobs_evict){ 2, 1 }), 0);
	report(3, DB(2), COPY_NEWS_CLAIM);
	cr_assert_eq(c->jobs[0].copies[0].lost_with, 2);
}

Test(config_job, a_stop_counts_as_a_restart_only_if_the_home_node_was_down)
{
	struct wire_copy_report stop = { 1, 0, 1, COPY_NEWS_END, COPY_STOPPED };

	report(1, DB(1), COPY_NEWS_CLAIM);
	cr_assert_eq(send_report(c->nodes[0].job_stamp, 1, stop), 0);
	cr_assert(report(1, DB(2), COPY_NEWS_CLAIM));
	cr_assert_eq(c->jobs[0].copies[0].restarts, 0);
	stop.run = 2;
	stop.cause = COPY_CAUSE_HOME_DOWN;
	cr_assert_eq(send_report(c->nodes[0].job_stamp, 1, stop), 0);
	cr_assert(report(1, DB(3), COPY_NEWS_CLAIM));
	cr_assert_eq(c->jobs[0].copies[0].restarts, 1);
}

Test(config_job, a_delayed_release_has_no_effect)
{
	uint64_t stamp;

	report(1, DB(1), COPY_NEWS_CLAIM);
	stamp = c->nodes[0].job_stamp;
	report(1, DB(1), COPY_NEWS_RUNS);
	cr_assert_eq(report_at(stamp, 1, DB(1), COPY_NEWS_RELEASE), -EAGAIN);
	cr_assert_eq(c->nodes[0].nr_copies, 1);
}

Test(config_job, a_removed_job_and_a_dead_node_stay_while_a_run_may_exist)
{
	report(1, DB(1), COPY_NEWS_CLAIM);
	c->nodes[0].state = NODE_DOWN;
	cr_assert_eq(apply_job_change(c,
				      (struct wire_job_change){ 0, "db", c->jobs[0].revision,
								JOB_WISH_REMOVE },
				      NULL),
		     0);
	cr_assert_eq(c->nr_jobs, 1);
	cr_assert_eq(apply_command(c, CMD_node_remove, &(struct cmd_node_remove){ 1 }), -EAGAIN);
	cr_assert_eq(apply_command(c, CMD_jobs_evict, &(struct cmd_jobs_evict){ 1, 1 }), 0);
	cr_assert_eq(c->nr_jobs, 0);
	cr_assert_eq(apply_command(c, CMD_node_remove, &(struct cmd_node_remove){ 1 }), 0);
}

Test(config_job, changes_are_made_all_or_none_and_once)
{
	_cleanup_config_ const struct config *before = config_copy(c);
	const struct wire_job_definition def = { 0 };
	struct wire_writer w = { 0 };

	put_job_change(&w, (struct wire_job_change){ 0, "web" }, &def);
	put_job_change(&w, (struct wire_job_change){ 0, "db" }, &def);
	cr_assert_eq(apply_command(c, CMD_jobs_change,
				   &(struct cmd_jobs_change){ 7, wire_blob_of(&w) }),
		     -EEXIST);
	cr_assert(configs_are_equal(before, c));
	w.len = 0;
	put_job_change(&w, (struct wire_job_change){ 1000, "db" }, &def);
	for (int i = 0; i < 2; i++)
		cr_assert_eq(apply_command(c, CMD_jobs_change,
					   &(struct cmd_jobs_change){ 7, wire_blob_of(&w) }),
			     0);
	cr_assert_eq(c->nr_jobs, 2);
	wire_writer_release(&w);
}

Test(config_job, ordinary_users_leave_room_for_root)
{
	const struct wire_job_definition most = { .count = CONFIG_USER_COPIES_MAX };
	uint32_t uid = 1000;

	cr_assert_eq(add_job(c, uid, "a", most), 0);
	cr_assert_eq(add_job(c, uid, "b", (struct wire_job_definition){ 0 }), -EDQUOT);
	while (!add_job(c, ++uid, "a", most))
		;
	cr_assert_eq(uid - 1000, CONFIG_JOB_COPIES_MAX / 2 / CONFIG_USER_COPIES_MAX);
	cr_assert_eq(add_job(c, 0, "a", (struct wire_job_definition){ .count = 2047 }), 0);
	cr_assert_eq(add_job(c, 0, "b", (struct wire_job_definition){ 0 }), -EMLINK);
}

Test(config_job, they_need_level_9)
{
	_cleanup_config_ struct config *old = cluster_of(3);

	cr_assert_eq(add_job(old, 0, "a", (struct wire_job_definition){ 0 }), -EOPNOTSUPP);
}

Test(config_job, a_recovery_frees_the_copies_of_the_other_nodes)
{
	_cleanup_config_ struct config *recovered = NULL;

	config_add_fs(c, 1)->copies = CONFIG_COPIES;
	strcpy(c->fs[0].name, "root");
	strcpy(c->fs[0].parent, "/");
	report(1, DB(1), COPY_NEWS_CLAIM);
	cr_assert_eq(config_recover(c, 2, &(uint32_t){ 1 }, 1, &recovered), 0);
	cr_assert_eq(recovered->jobs[0].copies[0].state, COPY_LOST);
	cr_assert_not(config_copy_is_held(&recovered->jobs[0].copies[0], 0));
}
