/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The end of a seed of the scenario `crossed`:
 *
 * 1. The replicas return to sync by themselves, and a new file can be synced.
 * 2. A new mount reads everything back (readback.h). The status shows a loss if there is one, and
 *    none if there can be none.
 * 3. A scrub ends without damage, unless something has no good copy.
 * 4. In some seeds all nodes then lose power. That must reveal no damage that the scrub has missed.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "tests/sim/crossed/readback.h"
#include "tests/sim/crossed/stage.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/oracle/warnings.h"
#include "tests/sim/os/console.h"
#include "tests/sim/os/status.h"

enum { SETTLE_MS = 40000, REPORT_MS = 3000, AGAIN_MS = 100, READS_MAX = 3, SCRUBS_MAX = 4 };

/* Each seed runs in a process of its own. */
static struct readback readback;

static bool has_failed(const struct stage *s)
{
	return s->run->sim.failed;
}

/* ---- what may have happened ---- */

/* CFS cannot exclude a loss if it had to go on from suspect metadata. */
static bool may_report_loss(const struct stage *s)
{
	unsigned witnesses = s->tally->first_members & ~s->struck & ~s->absent;

	return s->tally->has_lost_last_copy || s->was_all_suspect ||
	       (s->suspect && (!witnesses || volumes_lack_witness(s)));
}

/* Without such a fault, no block is damaged. */
static bool may_repair_blocks(const struct stage *s)
{
	return plan_has(s->plan, DAMAGED_BACKING_FILE) || plan_has(s->plan, DAMAGED_REDO_SLOTS) ||
	       plan_has(s->plan, FAILED_FLUSH) || s->suspect;
}

/* ---- the replicas ---- */

static void ask_status(struct stage *s, struct status *ret_status)
{
	for (uint64_t until = s->w->now + SETTLE_MS * MS; !has_failed(s); stage_pass(s, AGAIN_MS)) {
		if (stage_is_settled(s) && !status_ask(s->run, ret_status))
			return;
		if (s->w->now > until)
			sim_fail(&s->run->sim, "%s",
				 stage_is_settled(s) ? "the filesystem is not served" :
						       "the replicas do not return to sync");
	}
	*ret_status = (struct status){ 0 };
}

static void settle(struct stage *s)
{
	struct status st;

	ask_status(s, &st);
}

/* ---- the files ---- */

static bool is_probed(const struct stage *s)
{
	return s->workload.probe != PROBE_RUNS;
}

static int probe(struct stage *s)
{
	workload_probe(&s->workload, s->run->machines[0]);
	if (!stage_await(s, is_probed, SETTLE_MS))
		sim_fail(&s->run->sim, "a program still waits for an answer");
	return s->workload.probe;
}

/*
 * The probe itself may be the first to meet some damage. A sole replica whose sync has failed
 * refuses every fsync until cfsd starts again (docs/guarantees.md).
 */
static void check_writable(struct stage *s)
{
	int r;

	for (unsigned nr_tries = 1; (r = probe(s)) < 0 && nr_tries < READS_MAX; nr_tries++) {
		if (s->plan->replicas == 1 && stage_node(s, stage_primary(s))->disk->nr_errors)
			stage_stop_node(s, stage_primary(s), AGAIN_MS);
		stage_pass(s, REPORT_MS);
		settle(s);
	}
	if (r < 0 && !(r == -EIO && s->tally->bad_meta && s->tally->has_lost_last_copy))
		sim_fail(&s->run->sim, "a new file cannot be synced: %s", strerror(-r));
}

/* The same holds for a data volume, which the probe need not reach. Its objects were read first. */
static void restart_sole_volumes(struct stage *s)
{
	for (uint32_t id = 1; id <= SIM_NODES; id++) {
		if (stage_node(s, id)->disk->nr_errors == stage_node(s, id)->nr_errors)
			continue;
		stage_stop_node(s, id, AGAIN_MS);
		settle(s);
	}
}

static bool is_read(const struct stage *s)
{
	(void)s;
	return readback.is_done;
}

static bool are_all_mounted(const struct stage *s)
{
	return s->mounted == (1U << s->run->scenario.nr_machines) - 1;
}

/* A read may be the first to meet some damage, and fail before the repair. */
static void read_all(struct stage *s)
{
	unsigned machine = s->run->scenario.nr_machines - 1;

	for (unsigned nr_reads = 1; !has_failed(s); nr_reads++) {
		readback_start(&readback, s->tally, s->run->machines[machine]);
		if (!stage_await(s, is_read, 4 * SETTLE_MS))
			sim_fail(&s->run->sim, "a read does not return");
		if (!readback.fault[0])
			return;
		if (!readback.may_pass || nr_reads == READS_MAX)
			sim_fail(&s->run->sim, "%s", readback.fault);
		stage_pass(s, REPORT_MS);
		settle(s);
	}
}

static void read_back(struct stage *s)
{
	machine_start(s->run, s->run->scenario.nr_machines++);
	if (!stage_await(s, are_all_mounted, SETTLE_MS))
		sim_fail(&s->run->sim, "the filesystem cannot be mounted");
	read_all(s);
}

/* ---- the status ---- */

static bool lacks_warning(const struct stage *s)
{
	TALLY_EACH(s->tally, f)
		if (readback.is_uncertain[f->id - 1] && !warnings_name(f->ino))
			return true;
	return false;
}

static void check_status(struct stage *s)
{
	struct status st;
	uint64_t until;

	/* An error may have passed with a repair. */
	ask_status(s, &st);
	if (readback.loss[0] && status_is_healthy(&st))
		read_all(s);
	until = s->w->now + REPORT_MS * MS;
	for (ask_status(s, &st); readback.loss[0] && status_is_healthy(&st) && !has_failed(s);
	     ask_status(s, &st)) {
		if (s->w->now > until)
			sim_fail(&s->run->sim, "the status is healthy, and %s", readback.loss);
		stage_pass(s, AGAIN_MS);
	}
	while (lacks_warning(s) && !has_failed(s)) {
		if (s->w->now > until)
			sim_fail(&s->run->sim, "damaged bytes were served without a warning");
		stage_pass(s, AGAIN_MS);
	}
	if (readback.loss[0] && !may_report_loss(s))
		sim_fail(&s->run->sim, "%s, and nothing was lost", readback.loss);
	/* A repair of metadata can leave unsynced blocks unreadable. Scrubs then report those. */
	s->tally->has_lost_last_copy |= !!readback.loss[0];
	if (st.has_loss && !may_report_loss(s))
		sim_fail(&s->run->sim, "a loss is reported, and nothing was lost");
	if (st.nr_repaired && !may_repair_blocks(s))
		sim_fail(&s->run->sim, "%" PRIu64 " blocks count as repaired, and none was damaged",
			 st.nr_repaired);
}

/* A scrub that meets damaged metadata is incomplete, because that replica is copied again. */
static void scrub(struct stage *s, struct status *ret_status)
{
	for (unsigned nr_scrubs = 1; !has_failed(s); nr_scrubs++) {
		uint64_t until = s->w->now + SETTLE_MS * MS;

		while (status_start_scrub(s->run) < 0 && s->w->now < until && !has_failed(s))
			stage_pass(s, AGAIN_MS);
		do {
			stage_pass(s, AGAIN_MS);
			ask_status(s, ret_status);
		} while (ret_status->is_scrubbing && s->w->now < until);
		if (ret_status->is_scrubbing)
			sim_fail(&s->run->sim, "a scrub does not end");
		if (ret_status->is_scrub_complete && !ret_status->scrub_damage)
			return;
		if (s->tally->has_lost_last_copy && !status_is_healthy(ret_status))
			return;
		if (nr_scrubs == SCRUBS_MAX)
			sim_fail(&s->run->sim, "every scrub reports %s",
				 ret_status->scrub_damage ? ret_status->scrub_damage :
							    "that it is incomplete");
	}
}

/* ---- what a restart reads ---- */

static void check_restart(struct stage *s, const struct status *before)
{
	unsigned nr_unopened = s->run->nr_unopened;
	struct status after;

	world_log(s->w, 0, "crossed: no damage remains, and all nodes restart");
	for (uint32_t id = 1; id <= SIM_NODES; id++) {
		disk_walk(stage_node(s, id)->disk->root, disk_sync);
		if (stage_node(s, id)->added)
			disk_walk(stage_node(s, id)->added->root, disk_sync);
		node_lose_power(stage_node(s, id), stage_between(s, 10, 50) * MS);
	}
	settle(s);
	read_back(s);
	check_status(s);
	ask_status(s, &after);
	if (s->run->nr_unopened > nr_unopened || after.nr_repaired > before->nr_repaired)
		sim_fail(&s->run->sim, "a restart finds damage that the scrub has missed");
}

/* The only replica has moved to a node, which then got a backup from before that. */
static bool is_destroyed(const struct stage *s)
{
	const struct config_fs *fs = &s->run->config->fs[0];
	const uint32_t id = fs->members[0];

	return plan_has(s->plan, OLD_BACKUP) && fs->nr_members == 1 &&
	       s->suspect & ~s->tally->first_members & NODE_BIT(id) &&
	       !stage_node(s, id)->is_in_sync;
}

void verdict_reach(struct stage *s)
{
	struct status st = { 0 };

	/* An empty filesystem must not be served in its place, or the rest finds every file lost.
	 */
	if (is_destroyed(s) && !stage_await(s, stage_is_settled, SETTLE_MS)) {
		s->run->over = true;
		return;
	}
	settle(s);
	if (!stage_await(s, stage_is_idle, SETTLE_MS))
		sim_fail(&s->run->sim, "a program still waits for an answer");
	s->run->over = true;
	if (has_failed(s))
		return;
	world_log(s->w, 0, "crossed: the replicas are in sync");
	check_writable(s);
	read_back(s);
	check_status(s);
	snapshot_check(s, may_report_loss(s));
	if (s->run->scenario.objects && s->plan->replicas == 1 && plan_has(s->plan, FAILED_FLUSH))
		restart_sole_volumes(s);
	scrub(s, &st);
	check_status(s);
	if (!has_failed(s) && st.is_scrub_complete && !st.scrub_damage && s->struck &&
	    stage_between(s, 0, 1))
		check_restart(s, &st);
	if (s->run->scenario.objects && !may_report_loss(s))
		objects_come_to_rest(s->run);
}
