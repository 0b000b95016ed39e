/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The checks of cfs doctor. man/cfs-doctor.1 has their limits. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "cli/monitor/doctor.h"
#include "cli/status/notifications.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/disk/filling.h"

enum {
	CLOCK_LIMIT_MS = 1000,
	DISK_WARNING_PERCENT = 100 - DISK_FILLING_PERCENT,
	DISK_PROBLEM_PERCENT = 5
};

static const char *name_at(const struct doctor *d, size_t node)
{
	return d->status->config->nodes[node].name;
}

/* ---- the cluster, and the nodes that sent no facts ---- */

static const char *remedy_for(const json_t *problem)
{
	const char *kind = field_text(problem, "kind");

	if (strcmp(kind, "node_down") == 0)
		return "Start cfsd there, or repair its network.";
	if (strcmp(kind, "damage") == 0)
		return "cfs scrub --status names the files and the remedy.";
	if (strcmp(kind, "loss") == 0)
		return "cfs status says what to check before cfs fs acknowledge-loss.";
	if (strcmp(kind, "network") == 0)
		return "Check the links and firewalls of that network. If an address has changed, "
		       "run cfs up --address on that node.";
	if (strcmp(kind, "tier") == 0)
		return "cfs tier set changes a tier's address and credentials.";
	if (strcmp(kind, "job_down") == 0)
		return "cfs job list says why.";
	return field_text(problem, "remedy");
}

static void check_cluster(struct doctor *d)
{
	json_t *problem;
	size_t i;

	json_array_foreach(d->status->problems, i, problem) {
		const char *kind = field_text(problem, "kind");

		/* These have checks of their own. */
		if (strcmp(kind, "unreachable") != 0 && strcmp(kind, "disk_full") != 0 &&
		    strcmp(kind, "disk_failed") != 0 && strcmp(kind, "corosync") != 0)
			doctor_report(d, DOCTOR_PROBLEM, NULL,
				      json_incref(json_object_get(problem, "text")),
				      remedy_for(problem));
	}
}

static void check_notifications(struct doctor *d)
{
	json_auto_t *targets = notifications_describe(d->status->config);
	const json_t *target;
	size_t i;

	json_array_foreach(targets, i, target)
		if (field_is(target, "state", "failing"))
			doctor_report(d, DOCTOR_WARNING, NULL,
				      json_sprintf("the target %s of notifications has failed %s",
						   field_text(target, "name"),
						   field_text(target, "error")),
				      "Remove the cause, and run cfs notify test.");
}

static void check_answers(struct doctor *d)
{
	for (size_t i = 0; i < d->status->config->nr_nodes; i++) {
		const char *why = "does not answer this machine";
		const char *remedy = "Check the links to it, and read the log of cfsd there.";

		if (d->nodes[i].facts)
			continue;
		if (!status_node_is_up(d->status, i)) {
			why = "is not up";
			remedy = "Start cfsd there, unless the machine only mounts.";
		} else if (d->nodes[i].error == -ENOSYS) {
			why = "runs an older version of CFS";
			remedy = "Upgrade CFS there, and restart cfsd.";
		}
		doctor_report(d, DOCTOR_UNCHECKED, name_at(d, i),
			      json_sprintf("%s %s, so its clock, kernel, disk and accounts were "
					   "not checked",
					   name_at(d, i), why),
			      remedy);
	}
}

/* ---- links ---- */

static const char *other_direction(const struct health_map *m, size_t from, size_t to)
{
	if (from >= m->nr_targets || !m->has_answered[to])
		return "was not checked";
	return health_closed_ports(m, to, from) ? "fails too" : "works";
}

static void check_link(struct doctor *d, size_t from, size_t to)
{
	const struct health_map *m = &d->status->health.map;
	const struct config_node *source = config_node_by_id(d->status->config, m->ids[from]);
	const struct config_node *target = config_node_by_id(d->status->config, m->ids[to]);
	char remedy[512];

	for (unsigned p = 0; p < NODE_PORTS; p++) {
		if (!port_state_is_closed(m->states[from][to][p]))
			continue;
		snprintf(remedy, sizeof(remedy),
			 "Allow TCP from %s to %s port %u in firewalls and routes. If they allow "
			 "it, read the log of cfsd on %s.",
			 source->host, target->host, target->port + p, target->name);
		doctor_report(d, DOCTOR_PROBLEM, target->name,
			      json_sprintf("%s cannot connect to port %u of %s (%s: %s); the other "
					   "direction %s",
					   source->name, target->port + p, target->name,
					   port_purpose(p), port_state_text(m->states[from][to][p]),
					   other_direction(m, from, to)),
			      remedy);
	}
}

static void check_links(struct doctor *d)
{
	const struct health_report *h = &d->status->health;

	for (size_t from = 0; from < h->map.nr_sources; from++) {
		const char *name = config_node_by_id(d->status->config, h->map.ids[from])->name;

		for (size_t to = 0; to < h->map.nr_targets; to++)
			check_link(d, from, to);
		if (from < h->map.nr_targets && !h->map.has_answered[from])
			doctor_report(
				d, DOCTOR_UNCHECKED, name,
				json_sprintf("connections from %s were not checked", name),
				"Run cfs doctor there, after an upgrade if its CFS is older.");
	}
	if (h->nr_left_out)
		doctor_report(d, DOCTOR_UNCHECKED, NULL,
			      json_sprintf("connections of %zu more nodes were not checked",
					   h->nr_left_out),
			      "Run cfs doctor on a node to check its own connections.");
}

/* ---- clocks ---- */

/* The node with the median clock, so that a single wrong clock gets the blame. */
static size_t median_clock(const struct doctor *d)
{
	size_t nr_nodes = d->status->config->nr_nodes, best = 0, least = SIZE_MAX;

	for (size_t i = 0; i < nr_nodes; i++) {
		size_t ahead = 0, behind = 0;

		if (!d->nodes[i].has_clock)
			continue;
		for (const struct doctor_node *n = d->nodes; n < d->nodes + nr_nodes; n++) {
			ahead += n->has_clock && n->clock_offset_ms > d->nodes[i].clock_offset_ms;
			behind += n->has_clock && n->clock_offset_ms < d->nodes[i].clock_offset_ms;
		}
		if ((ahead > behind ? ahead : behind) < least) {
			least = ahead > behind ? ahead : behind;
			best = i;
		}
	}
	return best;
}

static void check_clocks(struct doctor *d)
{
	size_t median = median_clock(d);
	const struct doctor_node *base = &d->nodes[median];
	char time[UNITS_LEN];

	for (size_t i = 0; i < d->status->config->nr_nodes; i++) {
		const struct doctor_node *n = &d->nodes[i];
		int64_t ms = n->clock_offset_ms - base->clock_offset_ms;

		if (n->facts && !n->has_clock)
			doctor_report(d, DOCTOR_UNCHECKED, name_at(d, i),
				      json_sprintf("%s did not tell its time", name_at(d, i)),
				      "Run cfs doctor again.");
		if (!n->has_clock ||
		    llabs(ms) <= CLOCK_LIMIT_MS + n->clock_margin_ms + base->clock_margin_ms)
			continue;
		doctor_report(d, DOCTOR_PROBLEM, name_at(d, i),
			      json_sprintf("the clock of %s is %s %s that of %s, so the times of "
					   "files mislead programs such as make",
					   name_at(d, i),
					   units_time((uint64_t)(llabs(ms) + 500) / 1000, time),
					   ms > 0 ? "ahead of" : "behind", name_at(d, median)),
			      "Run an NTP client on all nodes: timedatectl set-ntp true.");
	}
}

/* ---- versions ---- */

#define VERSION_REMEDY \
	"Install the same version on all nodes, restart cfsd on each in turn, then run cfs " \
	"upgrade."

static void check_versions(struct doctor *d)
{
	const char *newest = PACKAGE_VERSION;
	size_t nr_nodes = d->status->config->nr_nodes, before = json_array_size(d->findings);

	for (size_t i = 0; i < nr_nodes; i++)
		if (strverscmp(field_text(d->nodes[i].facts, "version"), newest) > 0)
			newest = field_text(d->nodes[i].facts, "version");
	for (size_t i = 0; i < nr_nodes; i++) {
		const char *version = field_text(d->nodes[i].facts, "version");

		if (d->nodes[i].facts ? strcmp(version, newest) == 0 : d->nodes[i].error != -ENOSYS)
			continue;
		doctor_report(d, DOCTOR_WARNING, name_at(d, i),
			      json_sprintf("cfsd on %s is %s%s, not %s", name_at(d, i),
					   *version ? "version " : "an older version", version,
					   newest),
			      VERSION_REMEDY);
	}
	if (d->status->has_version_mismatch && json_array_size(d->findings) == before)
		doctor_report(d, DOCTOR_WARNING, NULL,
			      json_string("the versions of the nodes differ: see cfs status"),
			      VERSION_REMEDY);
}

static void check_level(struct doctor *d)
{
	const struct upgrade_rest *rest = &d->status->upgrade;
	char remedy[128];
	json_t *mount;
	size_t i;

	snprintf(remedy, sizeof(remedy),
		 "Run cfs upgrade --level %u, unless a node must be able to run an older version.",
		 rest->available_level);
	if (rest->available_level)
		doctor_report(
			d, DOCTOR_WARNING, NULL,
			json_sprintf("the cluster is at level %u, so the features of level %u "
				     "are off",
				     rest->level, rest->available_level),
			remedy);
	json_array_foreach(rest->mounts, i, mount)
		doctor_report(
			d, DOCTOR_WARNING, field_text(mount, "node"),
			json_sprintf("the mount %s on %s was made before the level was raised, "
				     "and does not evaluate ACLs",
				     field_text(mount, "path"), field_text(mount, "node")),
			"Unmount it, and mount it again.");
}

/* ---- disks ---- */

#define DISK_REMEDY \
	"Enlarge the disk, delete files in /cluster, or move replicas with cfs fs balance. Never " \
	"delete anything in the state directory."

/* A total of 0 is no limit: btrfs reports that for inodes. */
static enum doctor_result judge_free(json_int_t available, json_int_t total)
{
	double percent = total > 0 ? 100.0 * (double)available / (double)total : 100;

	if (percent < DISK_PROBLEM_PERCENT)
		return DOCTOR_PROBLEM;
	return percent < DISK_WARNING_PERCENT ? DOCTOR_WARNING : DOCTOR_OK;
}

static void check_disk(struct doctor *d, const char *name, const json_t *disk)
{
	enum doctor_result space = judge_free(field_integer(disk, "free"),
					      field_integer(disk, "size"));
	enum doctor_result inodes = judge_free(field_integer(disk, "free_inodes"),
					       field_integer(disk, "inodes"));
	const char *dir = field_text(disk, "dir");
	char a[UNITS_LEN], b[UNITS_LEN];

	if (*field_text(disk, "error"))
		doctor_report(d, DOCTOR_PROBLEM, name,
			      json_sprintf("%s on %s cannot be examined: %s", dir, name,
					   field_text(disk, "error")),
			      "Read the kernel's log there; the disk may have failed.");
	if (space != DOCTOR_OK)
		doctor_report(d, space, name,
			      json_sprintf("%s on %s has %s of %s free", dir, name,
					   units_size(field_count(disk, "free"), a),
					   units_size(field_count(disk, "size"), b)),
			      DISK_REMEDY);
	if (inodes != DOCTOR_OK)
		doctor_report(d, inodes, name,
			      json_sprintf("%s on %s has %s of %s inodes free", dir, name,
					   units_count(field_count(disk, "free_inodes"), a),
					   units_count(field_count(disk, "inodes"), b)),
			      DISK_REMEDY);
}

static void check_disks(struct doctor *d)
{
	const struct config *c = d->status->config;

	for (size_t i = 0; i < c->nr_nodes; i++) {
		if (c->nodes[i].disk_full)
			doctor_report(d, DOCTOR_PROBLEM, name_at(d, i),
				      json_sprintf("the disk of %s is full", name_at(d, i)),
				      DISK_REMEDY);
		else if (d->nodes[i].facts)
			check_disk(d, name_at(d, i), json_object_get(d->nodes[i].facts, "disk"));
	}
	/* Each node's first disk is the state directory, which its facts describe. */
	for (size_t i = 1; i < json_array_size(d->status->disks); i++) {
		const json_t *disk = json_array_get(d->status->disks, i);
		const char *node = field_text(disk, "node");

		if (*field_text(disk, "error"))
			doctor_report(d, DOCTOR_PROBLEM, node,
				      json_sprintf("the disk %s of %s has failed: %s",
						   field_text(disk, "dir"), node,
						   field_text(disk, "error")),
				      "Bring the disk back, or run cfs disk remove on that node.");
		else if (field_is(json_array_get(d->status->disks, i - 1), "node", node))
			check_disk(d, node, disk);
	}
}

/* ---- all ---- */

static const struct {
	const char *name;
	void (*run)(struct doctor *d);
	bool needs_facts;
	const char *ok; /* NULL: the check reports nothing if it does not apply */
} checks[] = {
	{ "cluster", check_cluster, false, "the cluster has a quorum and serves all filesystems" },
	{ "corosync", doctor_check_corosync, false, NULL },
	{ "nodes", check_answers, false, "all nodes answer" },
	{ "links", check_links, false, "the nodes that are up connect in both directions" },
	{ "rdma", doctor_check_rdma, true, "no node reports an RDMA device, so all links use TCP" },
	{ "clocks", check_clocks, true, "the clocks agree" },
	{ "versions", check_versions, true, "cfsd is version " PACKAGE_VERSION },
	{ "level", check_level, false, NULL },
	{ "kernel", doctor_check_kernels, true, "the kernels have all features that CFS uses" },
	{ "disk", check_disks, true, "the disks have space" },
	{ "accounts", doctor_check_accounts, true, "the ids of users and groups agree" },
	{ "jobs", doctor_check_jobs, false, NULL },
	{ "containers", doctor_check_containers, true, NULL },
	{ "notifications", check_notifications, false, NULL },
};

static void report_ok(struct doctor *d, const char *text, bool needs_facts)
{
	size_t nr_nodes = d->status->config->nr_nodes, nr = 0;

	for (size_t i = 0; i < nr_nodes; i++)
		nr += d->nodes[i].facts != NULL;
	if (!needs_facts || nr == nr_nodes)
		doctor_report(d, DOCTOR_OK, NULL, json_string(text), NULL);
	else if (nr)
		doctor_report(d, DOCTOR_OK, NULL,
			      json_sprintf("%s (%zu of %zu nodes checked)", text, nr, nr_nodes),
			      NULL);
	else
		doctor_report(d, DOCTOR_UNCHECKED, NULL, json_string("no node could be checked"),
			      "See the findings of the check \"nodes\".");
}

void doctor_judge(struct doctor *d)
{
	d->findings = json_array();
	for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
		size_t before = json_array_size(d->findings);

		d->check = checks[i].name;
		checks[i].run(d);
		if (checks[i].ok && json_array_size(d->findings) == before)
			report_ok(d, checks[i].ok, checks[i].needs_facts);
	}
}
