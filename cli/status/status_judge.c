/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides whether the cluster is healthy, degraded or down. cfs-status(1) has the rules. */
#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/lib/units.h"
#include "cli/status/disks.h"
#include "cli/status/status.h"
#include "cluster/config/config_spread.h"
#include "common/disk/filling.h"
#include "fs/quota/room.h"
#include "wire/disks.h"

#define MAKE_SPACE "Delete files or snapshots, or add a disk or a node."
#define READ_SERVER_LOG "Read the log of cfsd on the server."

bool status_node_is_up(const struct status *s, size_t node)
{
	return s->quorum ? s->config->nodes[node].state == NODE_UP : s->answers[node];
}

const char *status_node_state(const struct status *s, size_t node)
{
	if (s->quorum)
		return node_state_name(s->config->nodes[node].state);
	return s->answers[node] ? "UP" : "NO ANSWER";
}

bool status_fs_is_served(const struct status *s, size_t fs)
{
	struct outage outage;

	return !outage_find(s->config, &s->config->fs[fs], s->health.serving[fs], &outage);
}

const char *status_verdict_name(enum status_verdict verdict)
{
	static const char *const names[] = { "healthy", "degraded", "down" };

	return names[verdict];
}

/* What a problem is about. A problem's id has its kind, the first of the names, and `detail`. */
struct subject {
	const char *filesystem, *job, *node, *detail;
	const char *other; /* a second node, or one that is no part of the id */
};

#define ABOUT(...) (&(struct subject){ __VA_ARGS__ })

static json_t *id_of(const char *kind, const struct subject *about)
{
	const char *name = about->filesystem ?: about->job ?: about->node;

	return json_sprintf("%s%s%s%s%s", kind, name ? ":" : "", name ?: "",
			    about->detail ? ":" : "", about->detail ?: "");
}

/* Takes REMEDY, which is whole sentences. STATUS_HEALTHY makes it a warning. */
__attribute__((format(printf, 6, 7))) static void report(struct status *s,
							 enum status_verdict severity,
							 const char *kind,
							 const struct subject *about,
							 json_t *remedy, const char *fmt, ...)
{
	json_t *text;
	va_list ap;

	va_start(ap, fmt);
	text = json_vsprintf(fmt, ap);
	va_end(ap);
	json_array_append_new(severity ? s->problems : s->warnings,
			      json_pack("{ss ss so so so sn sn ss? ss? ss? ss?}", "severity",
					severity ? status_verdict_name(severity) : "warning",
					"kind", kind, "text", text, "remedy", remedy, "id",
					id_of(kind, about), "cause", "since", "node", about->node,
					"filesystem", about->filesystem, "job", about->job,
					"other_node", about->other));
	if (severity > s->verdict)
		s->verdict = severity;
}

/* Takes REMEDY and WHAT. A node has many data volumes, so all with one kind of problem share a
 * report. */
static void report_fs(struct status *s, enum status_verdict severity, const char *kind,
		      json_t *remedy, const struct config_fs *fs, json_t *what)
{
	json_t *problem = NULL;

	for (size_t i = 0; fs->is_data && i < json_array_size(s->problems); i++) {
		json_t *other = json_array_get(s->problems, i);

		if (field_is(other, "kind", kind) && json_object_get(other, "data_volumes"))
			problem = other;
	}
	if (!problem) {
		report(s, severity, kind,
		       fs->is_data ? ABOUT(.detail = STATUS_ALL_VOLUMES) :
				     ABOUT(.filesystem = fs->name),
		       json_incref(remedy), "%s %s %s", fs_noun(fs), fs->name,
		       json_string_value(what));
		problem = json_array_get(s->problems, json_array_size(s->problems) - 1);
	}
	if (fs->is_data) {
		json_auto_t *name = json_string(fs->name);

		field_append(problem, "data_volumes", name);
	}
	json_decref(remedy);
	json_decref(what);
}

static void count_further_volumes(struct status *s)
{
	json_t *problem;
	size_t i;

	json_array_foreach(s->problems, i, problem) {
		const size_t nr = json_array_size(json_object_get(problem, "data_volumes"));

		if (nr > 1)
			json_object_set_new(problem, "text",
					    json_sprintf("%s (and %zu more: see cfs fs volumes)",
							 field_text(problem, "text"), nr - 1));
	}
}

static void judge_service(struct status *s)
{
	const struct config *c = s->config;
	struct outage outage;

	if (!s->quorum) {
		report(s, STATUS_DOWN, "no_quorum", ABOUT(0),
		       json_string("Start cfsd on the voters that do not answer, or repair their "
				   "network."),
		       "this node finds no quorum");
		return;
	}
	if (s->health.is_left_behind)
		report(s, STATUS_DOWN, "left_behind", ABOUT(0),
		       json_string("Start cfsd on those voters. If they are gone for good, this "
				   "node must join again."),
		       "this node reaches no majority of the voters that it last knew");
	for (size_t i = 0; i < c->nr_fs; i++)
		if (outage_find(c, &c->fs[i], s->health.serving[i], &outage))
			report_fs(s, STATUS_DOWN, "not_served", json_string(outage.remedy),
				  &c->fs[i], json_string("is not served"));
}

static json_t *down_node_remedy(const struct status *s, const struct config_node *n)
{
	const struct health_map *m = &s->health.map;
	const size_t index = health_index_of(m, n->id);

	if (index < m->nr_sources && m->has_answered[index])
		return json_sprintf(
			"cfsd runs on %s. If it has not just started, check that node's "
			"network and firewalls, and the log of cfsd there.",
			n->name);
	return json_sprintf(
		"Start cfsd on %s, or repair its network. If it is gone for good, run cfs "
		"node remove %s.",
		n->name, n->name);
}

static void judge_nodes(struct status *s)
{
	for (size_t i = 0; i < s->config->nr_nodes; i++) {
		const struct config_node *n = &s->config->nodes[i];

		/* A node that has never run cfsd may be a machine that only mounts. */
		if (!status_node_is_up(s, i) && n->state != NODE_NEVERUP)
			report(s, STATUS_DEGRADED, "node_down", ABOUT(.node = n->name),
			       down_node_remedy(s, n), "node %s is not up%s%s", n->name,
			       s->quorum && n->state == NODE_COMINGUP ? " yet" : "",
			       n->use == NODE_DRAINED ? " (it is drained)" : "");
		else if (health_refuses_all(&s->health.map, health_index_of(&s->health.map, n->id)))
			report(s, STATUS_DEGRADED, "node_down", ABOUT(.node = n->name),
			       json_sprintf("Start cfsd on %s. If it runs, check that node's "
					    "firewall.",
					    n->name),
			       "node %s refuses all connections", n->name);
		if (status_node_is_up(s, i) && !site_quorum_allows(n->site_quorum))
			report(s, STATUS_DEGRADED, "corosync", ABOUT(.node = n->name),
			       json_string(site_quorum_remedy(n->site_quorum)),
			       "node %s may not serve: %s", n->name,
			       site_quorum_reason(n->site_quorum));
		if (n->disk_full)
			report(s, STATUS_DEGRADED, "disk_full", ABOUT(.node = n->name),
			       json_string("Delete files in /cluster, or run cfs disk add there."),
			       "the disk of %s is full", n->name);
	}
}

/* The disks keep reserves, so users run out of space long before a disk does. */
static void judge_space(struct status *s)
{
	for (size_t i = 0; s->integrity && i < s->config->nr_fs; i++) {
		const struct integrity *it = &s->integrity[i];
		const char *name = s->config->fs[i].name;
		char size[UNITS_LEN], date[INTEGRITY_DATE_LEN];

		if (it->space.is_known && it->space.available < ROOM_LOW)
			report(s, STATUS_DEGRADED, "filesystem_full", ABOUT(.filesystem = name),
			       json_string(MAKE_SPACE), "filesystem %s is full", name);
		if (it->space.is_known &&
		    disk_use_exceeds(it->space.used, it->space.used + it->space.available,
				     DISK_FILLING_PERCENT))
			report(s, STATUS_HEALTHY, "filesystem_filling", ABOUT(.filesystem = name),
			       json_string(MAKE_SPACE),
			       "filesystem %s is over %d %% full: users can write %s more", name,
			       DISK_FILLING_PERCENT, units_size(it->space.available, size));
		if (it->removed_for_space.time_s)
			report(s, STATUS_HEALTHY, "snapshot_removed", ABOUT(.filesystem = name),
			       json_string(MAKE_SPACE " cfs snapshot hold protects a snapshot."),
			       "the snapshot %s of %s was removed on %s, because a disk was full",
			       it->removed_for_space.name, name,
			       integrity_date(it->removed_for_space.time_s, date));
	}
}

static void judge_tiers(struct status *s)
{
	const json_t *text;
	const char *name;

	json_object_foreach(s->tier_problems, name, text)
		report(s, STATUS_DEGRADED, "tier", ABOUT(.detail = name),
		       json_sprintf("Check the bucket, and the settings in cfs tier show %s.",
				    name),
		       "%s", json_string_value(text));
}

static const char *stuck_move_remedy(int error)
{
	if (error == ENOSPC)
		return "delete files or add a disk";
	return error == EIO || error == ENOENT ? "run cfs scrub and cfs fs lost-files" :
						 "check the nodes, data volumes and tiers";
}

/* A data volume that lacks some of its own replicas has a report of its own. */
static void judge_spreading(struct status *s)
{
	for (size_t i = 0; i < s->data.nr; i++) {
		const struct data_report *d = &s->data.v[i];
		const uint64_t lacking = data_account_set_below(&d->account, d->due);
		const char *name = s->config->fs[i].name;
		char size[UNITS_LEN];

		if (*d->stuck)
			report(s, STATUS_DEGRADED, "spreading", ABOUT(.filesystem = name),
			       json_string("Remove the cause; the data then moves by itself."),
			       "filesystem %s cannot %s (%s): %s", name, d->stuck,
			       strerror(d->move_error), stuck_move_remedy(d->move_error));
		if (lacking)
			report(s, STATUS_DEGRADED, "under_replicated", ABOUT(.filesystem = name),
			       json_sprintf("Wait until it has been copied: cfs fs show %s shows "
					    "the progress.",
					    name),
			       "filesystem %s has %s with fewer than %u replicas", name,
			       units_size(lacking, size), d->due);
	}
}

/* Shard volumes are judged by what they hold, since each alone may be away. */
static void judge_coding(struct status *s)
{
	for (size_t i = 0; i < s->data.nr; i++) {
		const struct data_account *a = &s->data.v[i].account;
		char size[UNITS_LEN], faults[DATA_FAULTS_LEN];

		if (a->short_of_shards)
			report(s, a->coded_faults < 0 ? STATUS_DOWN : STATUS_DEGRADED, "shards",
			       ABOUT(.filesystem = s->config->fs[i].name),
			       json_string(
				       "Bring back the missing nodes or disks, or join a node. CFS "
				       "then rebuilds the shards: see cfs fs volumes."),
			       "filesystem %s has %s of coded data that lacks shards: %s",
			       s->config->fs[i].name, units_size(a->short_of_shards, size),
			       data_report_faults(a, faults));
	}
}

static void judge_missing(struct status *s)
{
	for (size_t i = 0; i < s->data.nr; i++) {
		const char *name = s->config->fs[i].name;
		char size[UNITS_LEN];

		if (s->data.v[i].account.missing)
			report(s, STATUS_DEGRADED, "missing", ABOUT(.filesystem = name),
			       json_sprintf("Restore or remove the files that cfs fs lost-files %s "
					    "names, remove the snapshots that have them, and run "
					    "cfs scrub %s.",
					    name, name),
			       "filesystem %s lacks %s of its data", name,
			       units_size(s->data.v[i].account.missing, size));
	}
}

static void judge_schedules(struct status *s)
{
	for (size_t i = 0; s->integrity && i < s->config->nr_fs; i++)
		if (*s->integrity[i].snapshots.problem)
			report(s, STATUS_DEGRADED, "snapshot_schedule",
			       ABOUT(.filesystem = s->config->fs[i].name),
			       json_string(
				       "Remove the cause; the schedule then continues by itself."),
			       "the snapshot schedule of %s has stopped: %s", s->config->fs[i].name,
			       s->integrity[i].snapshots.problem);
}

static void judge_disks(struct status *s)
{
	const json_t *disk;
	size_t i;

	json_array_foreach(s->disks, i, disk)
		if (*field_text(disk, "error"))
			report(s, STATUS_DEGRADED, "disk_failed",
			       ABOUT(.node = field_text(disk, "node"),
				     .detail = field_text(disk, "dir")),
			       json_string(disks_remedy(s->disks, i)),
			       "the disk %s of %s has failed: %s", field_text(disk, "dir"),
			       field_text(disk, "node"), field_text(disk, "error"));
}

static void judge_replicas(struct status *s)
{
	for (size_t i = 0; i < s->config->nr_fs; i++) {
		const struct config_fs *fs = &s->config->fs[i];
		size_t ready = replicas_ready(s->config, fs), due = replicas_due(s->config, fs);

		if (!fs->copies || !status_fs_is_served(s, i) || (fs->stripe && !ready))
			continue;
		if (ready < due)
			report_fs(s, STATUS_DEGRADED, "replicas",
				  json_sprintf("Bring back the missing nodes or disks, and wait: "
					       "cfs fs %s%s shows the progress.",
					       fs->is_data ? "volumes" : "show ",
					       fs->is_data ? "" : fs->name),
				  fs,
				  json_sprintf("has %zu of %zu replicas up and in sync", ready,
					       due));
		if (s->health.serving[i] == SERVING_UNKNOWN && fs->is_data)
			report_fs(s, STATUS_DEGRADED, "no_answer", json_string(READ_SERVER_LOG), fs,
				  json_string("has a server that does not answer"));
		else if (s->health.serving[i] == SERVING_UNKNOWN)
			report(s, STATUS_DEGRADED, "no_answer", ABOUT(.filesystem = fs->name),
			       json_string(READ_SERVER_LOG),
			       "the server of filesystem %s does not answer", fs->name);
	}
}

static json_t *loss_remedy(const struct config_fs *fs)
{
	return json_sprintf("%s Restore what is lost, and then run cfs fs acknowledge-loss %s.",
			    fs->is_data ? INTEGRITY_FIND_MISSING ". " INTEGRITY_FIND_DAMAGED :
					  "Check the files.",
			    fs->is_data ? CONFIG_ALL_VOLUMES : fs->name);
}

static void judge_losses(struct status *s)
{
	for (size_t i = 0; s->integrity && i < s->config->nr_fs; i++)
		if (s->integrity[i].loss.causes)
			report_fs(s, STATUS_DEGRADED, "loss", loss_remedy(&s->config->fs[i]),
				  &s->config->fs[i],
				  json_string("has a loss of data that is not acknowledged"));
}

/* The last word before HEALTHY: a server that has not answered may have a loss to report. */
static void judge_unchecked(struct status *s)
{
	for (size_t i = 0; s->integrity && s->verdict == STATUS_HEALTHY && i < s->config->nr_fs;
	     i++) {
		const struct integrity *it = &s->integrity[i];
		int err = it->err ?: i < s->data.nr ? s->data.v[i].err : 0;

		/* It has only just started, and the configuration does not show that yet. */
		if (!err && it->has_unchecked_shards && !s->config->fs[i].lacks_shards)
			err = -EAGAIN;
		if (it->fs && err && err != -ENOSYS)
			report(s, STATUS_DEGRADED, "no_answer", ABOUT(.filesystem = it->name),
			       json_string(READ_SERVER_LOG),
			       "%s %s cannot be checked for damage, because %s %s",
			       fs_noun(&s->config->fs[i]), it->name, it->server,
			       integrity_err_text(err));
	}
}

/* A node whose disk hangs still sends heartbeats for a while, so its replicas still count. */
static void judge_silent_replicas(struct status *s)
{
	if (!s->disks || !s->integrity || s->config->level < DISKS_LEVEL)
		return;
	for (const struct integrity *it = s->integrity; it < s->integrity + s->config->nr_fs; it++)
		for (size_t i = 0; s->verdict == STATUS_HEALTHY && i < it->nr_replicas; i++)
			if (it->replicas[i].err == -ETIMEDOUT &&
			    !disks_has_node(s->disks, it->replicas[i].name))
				report(s, STATUS_DEGRADED, "no_answer",
				       ABOUT(.node = it->replicas[i].name),
				       json_string("Check its disks, and the log of cfsd there."),
				       "node %s has replicas, and does not answer",
				       it->replicas[i].name);
}

static void judge_damage(struct status *s)
{
	for (size_t i = 0; s->integrity && i < s->config->nr_fs; i++)
		if (integrity_has_bad_blocks(&s->integrity[i]))
			report_fs(s, STATUS_DEGRADED, "damage",
				  json_sprintf("Run cfs scrub %s, which repairs what it can and "
					       "lists the other files.",
					       s->config->fs[i].name),
				  &s->config->fs[i],
				  json_string("has damage that is not repaired"));
}

static void judge_restores(struct status *s)
{
	for (size_t i = 0; s->integrity && i < s->config->nr_fs; i++)
		if (s->integrity[i].snapshots.is_interrupted)
			report(s, STATUS_DEGRADED, "read_only",
			       ABOUT(.filesystem = s->config->fs[i].name),
			       json_string("Repeat the receive or the rollback."),
			       "filesystem %s is read-only after an interrupted receive or "
			       "rollback",
			       s->config->fs[i].name);
}

static void judge_links(struct status *s)
{
	const struct health_map *m = &s->health.map;

	for (size_t from = 0; from < m->nr_sources; from++)
		for (size_t to = 0; to < m->nr_targets; to++)
			if (health_closed_ports(m, from, to) && !health_refuses_all(m, to))
				report(s, STATUS_DEGRADED, "unreachable",
				       ABOUT(.node = node_name_of(s->config, m->ids[to]),
					     .other = node_name_of(s->config, m->ids[from])),
				       json_string("Check firewalls and routes, and the log of "
						   "cfsd there."),
				       "%s cannot connect to all ports of %s",
				       node_name_of(s->config, m->ids[from]),
				       node_name_of(s->config, m->ids[to]));
}

static void judge_networks(struct status *s)
{
	json_t *list = health_failed_networks(&s->health), *text;
	const char *address;

	json_object_foreach(list, address, text)
		report(s, STATUS_DEGRADED, "network", ABOUT(.detail = address),
		       json_string("Check the links and firewalls of that network."), "%s",
		       json_string_value(text));
	json_decref(list);
}

/* A cluster of one or two nodes is as its administrator built it, so that is no problem. */
static void judge_votes(struct status *s)
{
	for (size_t i = 0; i < s->health.nr_risks; i++) {
		const struct health_risk *risk = &s->health.risks[i];

		if (!risk->fs && risk->remedy != REMEDY_JOIN)
			report(s, STATUS_DEGRADED, "quorum_at_risk",
			       ABOUT(.other = node_name_of(s->config, risk->node)),
			       health_risk_remedy(s->config, risk),
			       "the quorum would not survive the failure of %s",
			       node_name_of(s->config, risk->node));
	}
}

static void judge_external(struct status *s)
{
	const char *fs, *node;
	json_t *shared, *state;

	json_object_foreach(s->shared, fs, shared) {
		json_object_foreach(json_object_get(shared, "nodes"), node, state) {
			if (*field_text(state, "drift"))
				report(s, STATUS_DEGRADED, "drift",
				       ABOUT(.filesystem = fs, .node = node),
				       json_sprintf("Run cfs fs show %s for the cause, and repair "
						    "the mount there.",
						    fs),
				       "external filesystem %s is missing or different on %s", fs,
				       node);
		}
	}
}

/* Every user sees these texts, so they leave out the reason. */
static void judge_jobs(struct status *s)
{
	for (size_t i = 0; s->jobs && i < s->config->nr_jobs; i++) {
		const struct job_summary *sum = &s->jobs[i];
		const char *name = s->config->jobs[i].name;

		if (!status_job_is_problem(s, i))
			continue;
		if (job_is_degraded(sum))
			report(s, STATUS_DEGRADED, "job_down", ABOUT(.job = name),
			       status_job_remedy(name, sum->phase),
			       "job %s is degraded: %u of %u copies run", name, sum->nr_running,
			       sum->nr_wanted);
		else
			report(s, STATUS_DEGRADED, "job_down", ABOUT(.job = name),
			       status_job_remedy(name, sum->phase), "job %s is down%s", name,
			       sum->phase == PHASE_SCHEDULED ? ": its last run has failed" :
			       sum->phase == PHASE_STARTING  ? ": it is still starting" :
							       "");
	}
}

void status_judge(struct status *s)
{
	json_decref(s->problems);
	json_decref(s->warnings);
	s->problems = json_array();
	s->warnings = json_array();
	s->verdict = STATUS_HEALTHY;
	judge_service(s);
	judge_losses(s);
	judge_missing(s);
	judge_damage(s);
	judge_restores(s);
	judge_nodes(s);
	judge_disks(s);
	judge_space(s);
	judge_tiers(s);
	judge_spreading(s);
	judge_coding(s);
	judge_schedules(s);
	if (s->quorum)
		judge_replicas(s);
	judge_links(s);
	judge_networks(s);
	judge_votes(s);
	judge_external(s);
	judge_unchecked(s);
	judge_silent_replicas(s);
	judge_jobs(s);
	count_further_volumes(s);
	status_find_causes(s);
}
