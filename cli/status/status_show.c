/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The forms in which cfs status prints the model. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/drift.h"
#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/status/disks.h"
#include "cli/status/notifications.h"
#include "cli/status/problems.h"
#include "cli/status/tiers.h"
#include "cli/status/status.h"
#include "cli/status/transports.h"
#include "cli/lib/units.h"
#include "cluster/config/config_balance.h"
#include "cluster/config/junction.h"
#include "cluster/config/tree_shape.h"
#include "common/disk/filling.h"
#include "fs/snapshot/table.h"

/* A summary cuts each list of nodes or problems at this length. */
enum { SHOWN_MAX = 8 };

bool status_node_is_filling(const struct status *s, const struct config_node *n)
{
	const struct wire_usage *disk = usages_find(&s->usages, 0, n->id);

	return !n->disk_full &&
	       ((disk && disk_use_exceeds(disk->bytes, disk->size, DISK_FILLING_PERCENT)) ||
		disks_has_filling(s->disks, n->name));
}

static json_t *pack_hosts(const struct config_node *n)
{
	const struct host_list hosts = host_list_of(n->host, n->other_hosts);
	json_t *list = json_array();

	for (size_t i = 0; i < hosts.nr; i++)
		json_array_append_new(list, json_string(hosts.v[i]));
	return list;
}

static json_t *pack_fs(const struct status *s, size_t i)
{
	const struct integrity unknown = { .err = -ENODATA };
	const struct config *c = s->config;
	const struct config_fs *fs = &c->fs[i];
	/* Only their servers know the other paths: cfs fs list asks them. */
	const char *path = fs->id == JUNCTION_ROOT_FS ? "/" : NULL;
	json_t *object = json_pack("{s:s, s:s?, s:s?, s:I, s:o, s:o}", "name", fs->name, "path",
				   path, "server", node_name_or(c, fs->server, NULL), "epoch",
				   (json_int_t)fs->epoch, "in_sync",
				   node_names_json(c, fs->in_sync, fs->nr_in_sync, NULL), "members",
				   node_names_json(c, fs->members, fs->nr_members, NULL));

	integrity_add_json(s->integrity && s->integrity[i].fs ? &s->integrity[i] : &unknown,
			   object);
	if (!fs->is_data)
		json_object_set_new(object, "data",
				    data_report_json(c, fs->copies && i < s->data.nr ?
								&s->data.v[i] :
								NULL));
	return object;
}

json_t *status_json(const struct status *s)
{
	const struct config *c = s->config;
	json_t *nodes = json_array(), *filesystems = json_array(), *volumes = json_array(), *all;

	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[i];

		json_array_append_new(nodes,
				      json_pack("{s:s, s:i, s:s, s:s, s:i, s:b, s:b, s:s}", "name",
						n->name, "id", (int)n->id, "state",
						status_node_state(s, i), "host", n->host, "port",
						(int)n->port, "voter", (int)n->voter, "disk_full",
						(int)n->disk_full, "use", node_use_name(n->use)));
		json_object_set_new(json_array_get(nodes, i), "hosts", pack_hosts(n));
		json_object_set_new(json_array_get(nodes, i), "rack",
				    *n->rack ? json_string(n->rack) : json_null());
		json_object_set_new(json_array_get(nodes, i), "disk_filling",
				    json_boolean(status_node_is_filling(s, n)));
		json_object_set_new(json_array_get(nodes, i), "corosync",
				    json_string(site_quorum_name(n->site_quorum)));
		json_object_set_new(json_array_get(nodes, i), "balance",
				    json_string(config_node_balances(c, n) ? "on" : "off"));
	}
	for (size_t i = 0; i < c->nr_fs; i++)
		json_array_append_new(c->fs[i].is_data ? volumes : filesystems, pack_fs(s, i));
	all = json_pack("{s:s, s:s?, s:b, s:I, s:o, s:o}", "cluster", c->name, "leader",
			s->quorum ? node_name_or(c, s->leader, NULL) : NULL, "quorum",
			(int)s->quorum, "version", (json_int_t)c->version, "nodes", nodes,
			"filesystems", filesystems);
	json_object_set_new(all, "data_volumes", volumes);
	json_object_set(all, "shared", s->shared);
	json_object_set_new(all, "disks", json_incref(s->disks) ?: json_array());
	json_object_set(all, "transports", s->transports);
	json_object_set_new(all, "jobs", status_jobs_json(s));
	health_add_json(&s->health, all);
	versions_add_json(&s->versions, all);
	upgrade_rest_add_json(&s->upgrade, all);
	json_object_set_new(all, "health", json_string(status_verdict_name(s->verdict)));
	json_object_set(all, "problems", s->problems);
	json_object_set(all, "warnings", s->warnings);
	return all;
}

void status_print_json(const struct status *s)
{
	cli_print_json(status_json(s));
}

static void print_names(const struct config *c, const uint32_t *ids, size_t nr)
{
	for (size_t i = 0; i < nr; i++)
		printf("%s%s", i ? " " : "", node_name_of(c, ids[i]));
}

static void print_scrub(const struct integrity *it)
{
	char date[INTEGRITY_DATE_LEN];
	size_t nr = 0;

	printf("scrub of %s: ", it->name);
	if (it->err && *it->server)
		printf("unknown, because %s %s", it->server, integrity_err_text(it->err));
	else if (it->err)
		printf("unknown without a server");
	else if (it->last.started_s)
		printf("finished %s%s", integrity_date(it->last.ended_s, date),
		       scrub_run_is_complete(&it->last) ? "" : ", but did not read every replica");
	else
		printf("none has finished yet");
	if (it->running.started_s)
		printf("; one is running (%u%%)", integrity_percent(it));
	if (!it->err && !it->interval_s)
		printf("; automatic scrubs are off");
	for (size_t i = 0; i < it->nr_replicas; i++)
		if (it->replicas[i].repaired)
			printf("%s %" PRIu64 " on %s",
			       nr++ ? "," : "; blocks repaired:", it->replicas[i].repaired,
			       it->replicas[i].name);
	putchar('\n');
}

static void print_snapshots(const struct integrity *it)
{
	char date[INTEGRITY_DATE_LEN];

	if (it->err || (!it->snapshots.count && it->snapshots.mode == SNAPSHOT_WRITABLE))
		return;
	printf("snapshots of %s: %" PRIu64, it->name, it->snapshots.count);
	if (it->snapshots.count)
		printf(", the newest of %s", integrity_date(it->snapshots.newest_s, date));
	if (it->snapshots.mode == SNAPSHOT_RECEIVED)
		printf("; read-only, because it receives them");
	if (it->snapshots.is_interrupted)
		printf("; READ-ONLY with mixed files: repeat the interrupted receive or rollback");
	else if (it->snapshots.mode == SNAPSHOT_RESTORING)
		printf("; READ-ONLY until a receive or a rollback has ended");
	putchar('\n');
}

static void print_scrubs(const struct status *s)
{
	putchar('\n');
	for (size_t i = 0; i < s->config->nr_fs; i++)
		if (s->integrity[i].fs && !s->config->fs[i].is_data)
			print_scrub(&s->integrity[i]);
	status_print_volume_scrubs(s);
	for (size_t i = 0; i < s->config->nr_fs; i++)
		if (s->integrity[i].fs)
			print_snapshots(&s->integrity[i]);
}

static void print_count(const char *what, uint64_t in_last, uint64_t in_running)
{
	if (in_last || in_running)
		printf(" %s: %" PRIu64 ".", what, in_last > in_running ? in_last : in_running);
}

static void print_losses(const struct status *s)
{
	for (size_t i = 0; i < s->config->nr_fs; i++) {
		const struct integrity *it = &s->integrity[i];
		char date[INTEGRITY_DATE_LEN];

		if (!it->loss.causes || it->is_data)
			continue;
		printf("\nDATA LOSS: filesystem %s, found on %s:\n", it->name,
		       integrity_date(it->loss.found_s, date));
		for (unsigned cause = 1; cause; cause <<= 1)
			if (it->loss.causes & cause)
				printf("  - %s\n", loss_cause_text(cause));
		printf("Check the files and restore what is missing. Then run cfs fs "
		       "acknowledge-loss %s as root.\n",
		       it->name);
	}
}

/* No fault: nothing is lost. Users other than root get no paths. */
static void print_conflicts(const struct integrity *it)
{
	uint64_t nr_unnamed = it->conflicts.count;

	if (!it->conflicts.count)
		return;
	printf("\nCONFLICT: filesystem %s keeps changes of a node that was cut off under other "
	       "names:\n",
	       it->name);
	for (const char *at = it->conflicts.paths; *at; at = strchr(at, '\n') + 1, nr_unnamed--)
		printf("  %.*s\n", (int)strcspn(at, "\n"), at);
	if (nr_unnamed)
		printf("  %" PRIu64 " not shown; find /cluster -name '*conflict-*' lists them\n",
		       nr_unnamed);
	puts("Another node had changed the same files. Rename or remove each of these.");
}

/* No fault: a plain power loss leaves such blocks too. */
static void print_uncertain(const struct status *s)
{
	for (const struct integrity *it = s->integrity; it < s->integrity + s->config->nr_fs; it++)
		if (it->last.blocks_uncertain || it->running.blocks_uncertain)
			printf("\nUNCERTAIN: %s %s has blocks that could not be verified "
			       "after a power loss. For the files, run cfs scrub --status %s as "
			       "root.\n",
			       fs_noun(&s->config->fs[it - s->integrity]), it->name, it->name);
}

static void print_damage(const struct status *s)
{
	size_t nr = 0;

	for (size_t i = 0; i < s->config->nr_fs; i++) {
		const struct integrity *it = &s->integrity[i];
		const struct scrub_run *last = &it->last, *now = &it->running;

		if (!integrity_has_bad_blocks(it))
			continue;
		printf("%sDAMAGE: %s %s.", nr++ ? "" : "\n", fs_noun(&s->config->fs[i]), it->name);
		if (it->is_unreadable)
			printf(" %s cannot read a part of its replica.", it->server);
		if (it->has_failed_sync)
			printf(" The disk of %s has failed a sync, so every fsync fails. Repair "
			       "the disk and restart cfsd there, or add a replica.",
			       it->server);
		print_count("Lost blocks", last->blocks_lost, now->blocks_lost);
		print_count("Blocks that differ between the replicas", last->blocks_in_conflict,
			    now->blocks_in_conflict);
		print_count("Failed repairs", last->blocks_unrepaired, now->blocks_unrepaired);
		print_count("Differences in the metadata", last->metadata_differences,
			    now->metadata_differences);
		for (size_t k = 0; k < it->nr_replicas; k++)
			if (it->replicas[k].damaged)
				printf(" Damaged blocks on %s: %" PRIu64 ".", it->replicas[k].name,
				       it->replicas[k].damaged);
		printf(" For the files and the remedy, run cfs scrub %s%s as root.\n",
		       scrub_run_left_damage(last) || scrub_run_left_damage(now) ? "--status " : "",
		       it->name);
	}
}

/* Begins a paragraph with the nodes that MATCH, if there are any. Returns their number. */
static size_t print_matching(const struct status *s, const char *heading, size_t max_names,
			     bool (*match)(const struct status *s, const struct config_node *n))
{
	const struct config *c = s->config;
	size_t nr = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		if (match(s, &c->nodes[i]) && nr++ < max_names)
			printf("%s %s", nr > 1 ? "," : heading, c->nodes[i].name);
	if (nr > max_names)
		printf(" and %zu more", nr - max_names);
	return nr;
}

static void print_filling(const struct status *s, size_t max_names)
{
	if (print_matching(s, "\nDISK FILLING:", max_names, status_node_is_filling))
		printf(". A disk there is over %d %% full. Add one with cfs disk add, delete "
		       "files in /cluster, or run cfs fs balance.\n",
		       DISK_FILLING_PERCENT);
}

static bool is_full(const struct status *s, const struct config_node *n)
{
	(void)s;
	return n->disk_full;
}

/* Last, where it is seen. */
static void print_full(const struct status *s, size_t max_names)
{
	const size_t nr = print_matching(s, "\nDISK FULL:", max_names, is_full);

	if (nr)
		printf(". These nodes lack free space or inodes below %s or on an added disk. "
		       "Delete files in /cluster "
		       "or run cfs disk add; never delete anything in the state directory. %s\n",
		       state_dir_choose(NULL),
		       nr < s->config->nr_nodes ?
			       "A filesystem continues without these replicas while two "
			       "others are in sync; otherwise nothing new can be written." :
			       "Until then nothing new can be written.");
}

static void print_corosync_state(const struct status *s, enum site_quorum state)
{
	enum { NAMED_MAX = 8 };
	size_t nr = 0;

	for (size_t i = 0; i < s->config->nr_nodes; i++) {
		const struct config_node *n = &s->config->nodes[i];

		if (n->site_quorum != state || !status_node_is_up(s, i) || ++nr > NAMED_MAX)
			continue;
		printf("%sCOROSYNC: %s may not serve: %s.\n", nr == 1 ? "\n" : "", n->name,
		       site_quorum_reason(state));
	}
	if (nr > NAMED_MAX)
		printf("The same holds for %zu more. ", nr - NAMED_MAX);
	if (nr)
		puts(site_quorum_remedy(state));
}

static void print_corosync(const struct status *s)
{
	for (enum site_quorum state = 0; state < NR_SITE_QUORUM; state++)
		if (!site_quorum_allows(state))
			print_corosync_state(s, state);
}

static void print_silent_voters(const struct status *s)
{
	for (size_t i = 0; i < s->config->nr_nodes; i++)
		if (s->config->nodes[i].voter && !s->answers[i])
			printf(" %s", s->config->nodes[i].name);
}

/* What it means, and what to do. */
static void print_no_quorum(const struct status *s)
{
	size_t voters = 0, there = 0;

	for (size_t i = 0; i < s->config->nr_nodes; i++) {
		voters += s->config->nodes[i].voter;
		there += s->config->nodes[i].voter && s->answers[i];
	}
	printf("\nNO QUORUM: %zu of %zu voting nodes answer, and more than half of them must. "
	       "Until then file operations wait, and nodes can neither join nor be removed. "
	       "Nothing is lost.\n",
	       there, voters);
	if (there > voters / 2) {
		printf("Enough voters answer, so they should elect a leader within seconds. If "
		       "not, read the log of cfsd on each voter.\n");
		return;
	}
	printf("Start cfsd on these nodes, or repair their network; the cluster then resumes by "
	       "itself:");
	print_silent_voters(s);
	printf("\n");
}

/* The other nodes have a quorum. */
static void print_stranded(const struct status *s)
{
	printf("\nNO QUORUM for this node: the cluster works, but its voters have changed. This "
	       "node cannot verify the leader: it reaches no majority of the voters that it last "
	       "knew.\n"
	       "Start cfsd on these nodes, or repair their network:");
	print_silent_voters(s);
	printf("\nIf those nodes are gone for good, stop cfsd here, delete %s, and join the "
	       "cluster again.\n",
	       state_dir_choose(NULL));
}

/* The worst come first. Thousands of one kind must not hide another kind. */
static void print_problems(const struct status *s)
{
	json_auto_t *kinds = json_object(), *groups = problems_group(s->problems);
	json_t *problem, *list;
	const char *kind;
	size_t i;

	json_array_foreach(groups, i, problem)
		field_append(kinds, field_text(problem, "kind"), problem);
	printf("health: %s\n", status_verdict_name(s->verdict));
	json_object_foreach(kinds, kind, list) {
		for (i = 0; i < json_array_size(list) && i < SHOWN_MAX; i++) {
			fputs("  ", stdout);
			problem_print_headline(stdout, json_array_get(list, i));
			putchar('\n');
		}
		if (json_array_size(list) > SHOWN_MAX)
			printf("  and %zu more of this kind\n", json_array_size(list) - SHOWN_MAX);
	}
}

static void print_kind(const struct status *s, const char *kind, const char *heading)
{
	const json_t *problem;
	size_t i;

	json_array_foreach(s->problems, i, problem)
		if (field_is(problem, "kind", kind))
			printf("\n%s: %s. %s\n", heading, field_text(problem, "text"),
			       field_text(problem, "remedy"));
}

/* A filesystem that is full has a line of its own. */
static void print_warnings(const struct status *s, const char *kind, const char *heading)
{
	const json_t *warning;
	size_t i, nr = 0;

	json_array_foreach(s->warnings, i, warning)
		if (field_is(warning, "kind", kind) && !*field_text(warning, "cause") &&
		    nr++ < SHOWN_MAX)
			printf("\n%s: %s. %s\n", heading, field_text(warning, "text"),
			       field_text(warning, "remedy"));
	if (nr > SHOWN_MAX)
		printf("The same holds for %zu more.\n", nr - SHOWN_MAX);
}

static void print_totals(const struct status *s)
{
	const uint64_t *sums = s->summary.sums.v;
	char total[UNITS_LEN], available[UNITS_LEN];
	json_auto_t *counts = json_object();
	const char *state, *separator = ":";
	size_t nr_drained = 0;
	json_t *count;

	for (size_t i = 0; i < s->config->nr_nodes; i++) {
		nr_drained += s->config->nodes[i].use == NODE_DRAINED;
		state = status_node_state(s, i);
		json_object_set_new(counts, state, json_integer(field_integer(counts, state) + 1));
	}
	printf("\n%zu nodes", s->config->nr_nodes);
	json_object_foreach(counts, state, count) {
		printf("%s %lld %s", separator, json_integer_value(count), state);
		separator = ",";
	}
	if (nr_drained)
		printf("; %zu drained", nr_drained);
	if (s->summary.nr_rows)
		printf("\n%zu report %" PRIu64
		       " processors, load %.2f, and %s of memory (%s available)",
		       s->summary.nr_rows, sums[FIGURE_CPUS], (double)sums[FIGURE_LOADS] / 100,
		       units_size(sums[FIGURE_MEMORY_KIB] << 10, total),
		       units_size(sums[FIGURE_AVAILABLE_KIB] << 10, available));
	else
		printf("\nprocessors, load and memory are unknown: no leader has sent them");
	printf("\n\n");
}

static void print_node(const struct status *s, size_t node)
{
	const struct config_node *n = &s->config->nodes[node];
	char address[CONFIG_ADDRESS_MAX + 16];

	snprintf(address, sizeof(address), strchr(n->host, ':') ? "[%s]:%u" : "%s:%u", n->host,
		 n->port);
	printf("%-16s %4u %-10s %-24s %s", n->name, n->id, status_node_state(s, node), address,
	       n->voter ? "yes" : "no");
	printf(n->use == NODE_STORES ? "\n" : " (%s)\n", node_use_name(n->use));
}

/* The short list has some nodes that have failed, and then the voters. */
static void print_nodes(const struct status *s, bool is_short)
{
	const struct config *c = s->config;
	size_t nr = 0;

	printf("%-16s %4s %-10s %-24s %s\n", "NODE", "ID", "STATE", "ADDRESS", "VOTES");
	for (size_t i = 0; is_short && i < c->nr_nodes && nr < SHOWN_MAX; i++) {
		if (c->nodes[i].voter || status_node_is_up(s, i) ||
		    c->nodes[i].state == NODE_NEVERUP)
			continue;
		print_node(s, i);
		nr++;
	}
	for (size_t i = 0; i < c->nr_nodes; i++) {
		if (is_short && !c->nodes[i].voter)
			continue;
		print_node(s, i);
		nr++;
	}
	if (nr < c->nr_nodes)
		printf("and %zu more nodes: see cfs status --all\n", c->nr_nodes - nr);
}

static void print_table(const struct status *s, bool is_short)
{
	const size_t max_names = is_short ? SHOWN_MAX : SIZE_MAX;
	const struct config *c = s->config;

	if (s->quorum)
		printf("cluster %s: quorum, led by %s\n\n", c->name,
		       node_name_or(c, s->leader, "nobody"));
	else
		printf("cluster %s: NO QUORUM\n\n", c->name);
	if (is_short) {
		print_problems(s);
		print_totals(s);
	}
	print_nodes(s, is_short);
	printf("\n%-16s %-16s %6s %s\n", "FILESYSTEM", "SERVER", "EPOCH", "IN SYNC (OF)");
	for (size_t i = 0; i < c->nr_fs; i++) {
		const struct config_fs *fs = &c->fs[i];

		if (config_shared_by_fs(c, fs->id) || fs->is_data)
			continue;
		printf("%-16s %-16s %6llu ", fs->name, node_name_or(c, fs->server, "-"),
		       (unsigned long long)fs->epoch);
		print_names(c, fs->in_sync, fs->nr_in_sync);
		printf(" (");
		print_names(c, fs->members, fs->nr_members);
		printf(")\n");
	}
	status_print_volumes(s);
	if (!is_short && disks_has_node_with_several(s->disks)) {
		puts("");
		disks_print_table(s->disks);
	}
	if (s->integrity)
		print_scrubs(s);
	status_print_jobs(s, max_names);
	transports_print(s->transports);
	drift_print_all(s->shared, max_names);
	versions_print(&s->versions, max_names);
	upgrade_rest_print(&s->upgrade, max_names);
	if (c->nr_nodes > TREE_SMALL_MAX && !config_is_large(c))
		printf("\nAll %zu nodes talk to the voters directly, which overloads a large "
		       "cluster. Run cfs upgrade to let them use a tree.\n",
		       c->nr_nodes);
	health_print(&s->health);
	if (s->integrity) {
		print_damage(s);
		print_losses(s);
		status_print_volume_losses(s);
		print_uncertain(s);
		for (size_t i = 0; i < c->nr_fs; i++)
			print_conflicts(&s->integrity[i]);
	}
	print_corosync(s);
	disks_print_problems(s->disks);
	tiers_print_problems(s->tier_problems);
	print_kind(s, "missing", "MISSING DATA");
	print_kind(s, "under_replicated", "TOO FEW REPLICAS");
	print_kind(s, "shards", "TOO FEW SHARDS");
	print_kind(s, "spreading", "SPREADING");
	print_kind(s, "snapshot_schedule", "SNAPSHOTS");
	print_warnings(s, "snapshot_removed", "SNAPSHOT REMOVED");
	print_warnings(s, "filesystem_filling", "NEARLY FULL");
	print_kind(s, "filesystem_full", "FULL");
	print_filling(s, max_names);
	print_full(s, max_names);
	status_print_space(s);
	notifications_print_problems(c);
	if (!s->quorum)
		(s->leader ? print_stranded : print_no_quorum)(s);
}

void status_print_table(const struct status *s)
{
	print_table(s, s->is_summarized);
}

void status_print_full_table(const struct status *s)
{
	print_table(s, false);
}

/* Monitoring systems show the first line, so it names the worst problem. */
void status_print_check(const struct status *s)
{
	static const char *const words[] = { "HEALTHY", "DEGRADED", "DOWN" };
	json_auto_t *groups = problems_group(s->problems);
	json_t *group;
	size_t i;

	printf("%s: cluster %s%s", words[s->verdict], s->config->name,
	       s->verdict == STATUS_HEALTHY ? "\n" : ": ");
	json_array_foreach(groups, i, group)
		problem_print_group(stdout, group, "  ", SIZE_MAX);
}
