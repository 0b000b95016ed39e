/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Metrics are gauges, unless their name ends in _total. A value that is unknown is left out, never
 * reported as 0. */
#include "cli/monitor/metrics.h"

#include <inttypes.h>

#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/status/latencies.h"
#include "cli/status/transports.h"
#include "cluster/config/config_spread.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/encoding/utf8.h"

struct writer {
	FILE *out;
	const struct status *s;
	const char *name; /* of the metric that is being written */
};

static void begin(struct writer *w, const char *name, const char *help)
{
	const char *suffix = strrchr(name, '_');

	w->name = name;
	fprintf(w->out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name,
		strcmp(suffix, "_total") == 0 ? "counter" : "gauge");
}

static void write_label(FILE *out, const char *name, const char *value)
{
	/* Prometheus rejects the whole page for one byte that is not UTF-8. */
	_cleanup_free_ char *valid = utf8_escape_invalid(value, strlen(value));

	fprintf(out, "%s=\"", name);
	for (value = valid ?: ""; *value; value++) {
		if (*value == '\\' || *value == '"' || *value == '\n')
			fputc('\\', out);
		fputc(*value == '\n' ? 'n' : *value, out);
	}
	fputc('"', out);
}

/* LABELS: names and values in turn, up to a NULL. */
static void write_series(const struct writer *w, const char *const *labels)
{
	fprintf(w->out, "%s{", w->name);
	write_label(w->out, "cluster", w->s->config->name);
	for (; *labels; labels += 2) {
		fputc(',', w->out);
		write_label(w->out, labels[0], labels[1]);
	}
	fputc('}', w->out);
}

static void write_sample(const struct writer *w, uint64_t value, const char *const *labels)
{
	write_series(w, labels);
	fprintf(w->out, " %" PRIu64 "\n", value);
}

#define SAMPLE(w, value, ...) write_sample(w, value, (const char *const[]){ __VA_ARGS__, NULL })

/* ---- nodes ---- */

enum node_metric { UP, EXPECTED, VOTER, LEADER, CRITICAL, DISK_FULL, DISK_SIZE, DISK_USED };

static const char *const node_metrics[][2] = {
	[UP] = { "cfs_node_up", "1 if the leader receives the node's heartbeats." },
	[EXPECTED] = { "cfs_node_expected", "1 if cfsd has ever run on the node." },
	[VOTER] = { "cfs_node_voter", "1 if the node has a vote." },
	[LEADER] = { "cfs_node_leader", "1 if the node is the leader." },
	[CRITICAL] = { "cfs_node_critical",
		       "1 if the node's failure would stop the cluster or a filesystem." },
	[DISK_FULL] = { "cfs_node_disk_full", "1 if the node has no space for replicas." },
	[DISK_SIZE] = { "cfs_node_disk_size_bytes", "Size of the disks that take replicas." },
	[DISK_USED] = { "cfs_node_disk_used_bytes", "Used or reserved space on those disks." },
};

static bool is_critical(const struct status *s, uint32_t node)
{
	for (size_t i = 0; i < s->health.nr_risks; i++)
		if (s->health.risks[i].node == node)
			return true;
	return false;
}

/* -1: unknown. */
static int64_t node_value(const struct status *s, enum node_metric metric, size_t node)
{
	const struct config_node *n = &s->config->nodes[node];
	const struct wire_usage *disk = usages_find(&s->usages, 0, n->id);

	switch (metric) {
	case UP:
		return status_node_is_up(s, node);
	case EXPECTED:
		return n->state != NODE_NEVERUP;
	case VOTER:
		return n->voter;
	case LEADER:
		return n->id == s->leader;
	case CRITICAL:
		return is_critical(s, n->id);
	case DISK_FULL:
		return n->disk_full;
	case DISK_SIZE:
		return disk && disk->size ? (int64_t)disk->size : -1;
	case DISK_USED:
		return disk && disk->size ? (int64_t)disk->bytes : -1;
	}
	return -1;
}

static void write_nodes(struct writer *w)
{
	const struct config *c = w->s->config;

	for (enum node_metric m = 0; m < ARRAY_LEN(node_metrics); m++) {
		begin(w, node_metrics[m][0], node_metrics[m][1]);
		for (size_t i = 0; i < c->nr_nodes; i++) {
			int64_t value = node_value(w->s, m, i);

			if (value >= 0)
				SAMPLE(w, (uint64_t)value, "node", c->nodes[i].name);
		}
	}
}

static void write_disks(struct writer *w)
{
	static const char *const metrics[][3] = {
		{ "cfs_disk_failed", "1 if the disk has failed or is missing." },
		{ "cfs_disk_size_bytes", "Size of the disk.", "size" },
		{ "cfs_disk_free_bytes", "Free space on the disk.", "free" },
	};
	const json_t *disk;
	size_t i;

	for (size_t m = 0; m < ARRAY_LEN(metrics); m++) {
		const char *field = metrics[m][2];

		begin(w, metrics[m][0], metrics[m][1]);
		json_array_foreach(w->s->disks, i, disk) {
			const bool has_failed = *field_text(disk, "error");

			if (!field || !has_failed)
				SAMPLE(w, field ? field_count(disk, field) : has_failed, "node",
				       field_text(disk, "node"), "disk", field_text(disk, "dir"));
		}
	}
}

/* ---- filesystems ---- */

enum fs_metric { SERVED, EPOCH, REPLICAS_DUE, REPLICAS_READY, USED, FILES, REQUESTS };

static const char *const fs_metrics[][2] = {
	[SERVED] = { "cfs_filesystem_served", "1 if the filesystem is served." },
	[EPOCH] = { "cfs_filesystem_epoch", "Grows when the server or the replicas change." },
	[REPLICAS_DUE] = { "cfs_filesystem_replicas_wanted",
			   "Replicas that the filesystem should have, given the nodes." },
	[REPLICAS_READY] = { "cfs_filesystem_replicas_in_sync",
			     "Replicas of its worst protected data that are up and in sync." },
	[USED] = { "cfs_filesystem_used_bytes", "Space that one copy of the files takes." },
	[FILES] = { "cfs_filesystem_files", "Number of inodes." },
	[REQUESTS] = { "cfs_filesystem_requests_per_second", "Recent load of the server." },
};

/* -1: unknown. */
static int64_t fs_value(const struct status *s, enum fs_metric metric, size_t fs)
{
	const struct config_fs *f = &s->config->fs[fs];
	const struct wire_usage *usage = usages_find(&s->usages, f->id, f->server);

	switch (metric) {
	case SERVED:
		return status_fs_is_served(s, fs);
	case EPOCH:
		return (int64_t)f->epoch;
	case REPLICAS_DUE:
		return s->data.v[fs].due;
	case REPLICAS_READY:
		return s->data.v[fs].account.fewest_replicas;
	case USED:
		return usage ? (int64_t)usage->bytes : -1;
	case FILES:
		return usage ? (int64_t)usage->files : -1;
	case REQUESTS:
		return usage ? (int64_t)usage->load : -1;
	}
	return -1;
}

/* It stands for all data volumes, so that the alerts for filesystems fire once. nr_fs: there is
 * none. */
static size_t worst_volume(const struct status *s)
{
	size_t worst = s->config->nr_fs;
	int64_t most = INT64_MIN;

	for (size_t i = 0; i < s->config->nr_fs; i++) {
		int64_t missing;

		if (!s->config->fs[i].is_data)
			continue;
		if (!status_fs_is_served(s, i))
			return i;
		missing = fs_value(s, REPLICAS_DUE, i) - fs_value(s, REPLICAS_READY, i);
		if (missing > most) {
			most = missing;
			worst = i;
		}
	}
	return worst;
}

static void write_filesystems(struct writer *w)
{
	const struct config *c = w->s->config;
	const size_t worst = worst_volume(w->s);

	for (enum fs_metric m = 0; m < ARRAY_LEN(fs_metrics); m++) {
		begin(w, fs_metrics[m][0], fs_metrics[m][1]);
		for (size_t i = 0; i < c->nr_fs; i++) {
			int64_t value = c->fs[i].copies && !c->fs[i].is_data ?
						fs_value(w->s, m, i) :
						-1;

			if (value >= 0)
				SAMPLE(w, (uint64_t)value, "filesystem", c->fs[i].name);
		}
		if (worst < c->nr_fs && (m == SERVED || m == REPLICAS_DUE || m == REPLICAS_READY))
			SAMPLE(w, (uint64_t)fs_value(w->s, m, worst), "filesystem",
			       CONFIG_ALL_VOLUMES);
	}
	begin(w, "cfs_filesystem_server_info", "The node that has the primary replica.");
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (fs->server && !fs->is_data)
			SAMPLE(w, 1, "filesystem", fs->name, "node",
			       node_name_or(w->s->config, fs->server, ""));
}

enum data_metric { ON_VOLUMES, IN_TIERS, UNDER_REPLICATED, TO_MOVE, MISSING, CODED };

static const char *const data_metrics[][2] = {
	[ON_VOLUMES] = { "cfs_filesystem_spread_bytes", "Data on data volumes." },
	[IN_TIERS] = { "cfs_filesystem_tier_bytes", "Data in tiers." },
	[UNDER_REPLICATED] = { "cfs_filesystem_under_replicated_bytes",
			       "Spread data with fewer replicas or shards than wanted." },
	[TO_MOVE] = { "cfs_filesystem_to_move_bytes",
		      "Data that has to move because a setting has changed." },
	[MISSING] = { "cfs_filesystem_missing_bytes",
		      "Data that its data volume or tier no longer has." },
	[CODED] = { "cfs_filesystem_coded_bytes",
		    "The part of the spread data that is erasure-coded." },
};

static void write_data(struct writer *w)
{
	for (enum data_metric m = 0; m < ARRAY_LEN(data_metrics); m++) {
		begin(w, data_metrics[m][0], data_metrics[m][1]);
		for (size_t i = 0; i < w->s->data.nr; i++) {
			const struct config_fs *fs = &w->s->config->fs[i];
			const struct data_report *d = &w->s->data.v[i];
			const uint64_t values[] = {
				[ON_VOLUMES] = d->account.volumes.bytes,
				[IN_TIERS] = d->account.tiers.bytes,
				[UNDER_REPLICATED] = data_account_lacking(&d->account, d->due),
				[TO_MOVE] = data_account_leaving(&d->account),
				[MISSING] = d->account.missing,
				[CODED] = d->account.coded,
			};

			if (fs->copies && !fs->is_data && !d->err)
				SAMPLE(w, values[m], "filesystem", fs->name);
		}
	}
}

static void write_external(struct writer *w)
{
	const char *fs, *node;
	json_t *shared, *state;

	begin(w, "cfs_external_drift",
	      "1 if an external filesystem is missing on the node, or differs from the others.");
	json_object_foreach(w->s->shared, fs, shared) {
		json_object_foreach(json_object_get(shared, "nodes"), node, state)
			SAMPLE(w, *field_text(state, "drift") != 0, "filesystem", fs, "node", node);
	}
}

/* ---- scrubs and damage ---- */

enum scrub_metric {
	DAMAGED,
	DATA_LOSS,
	SNAPSHOTS,
	NEWEST_SNAPSHOT,
	SCHEDULE_STOPPED,
	READ_ONLY,
	DF_USED,
	DF_AVAILABLE,
	INTERVAL,
	RUNNING,
	READ_BYTES,
	LAST_END,
	LAST_DURATION,
	LAST_COMPLETE,
	LAST_REPAIRED,
	LAST_UNREPAIRED,
	LAST_LOST,
	LAST_CONFLICTS,
	LAST_METADATA,
};

static const char *const scrub_metrics[][2] = {
	[DAMAGED] = { "cfs_filesystem_damaged", "1 if known damage is not repaired." },
	[DATA_LOSS] = { "cfs_filesystem_data_loss",
			"1 if synced data was or may be lost, until that is acknowledged." },
	[SNAPSHOTS] = { "cfs_filesystem_snapshots", "Snapshots of the filesystem." },
	[NEWEST_SNAPSHOT] = { "cfs_snapshot_newest_timestamp_seconds",
			      "When the newest snapshot was taken." },
	[SCHEDULE_STOPPED] = { "cfs_snapshot_schedule_stopped",
			       "1 if the schedule cannot take a snapshot that is due." },
	[READ_ONLY] = { "cfs_filesystem_read_only",
			"1 during a rollback or a receive, and after a receive." },
	[DF_USED] = { "cfs_filesystem_space_used_bytes", "The used space, as df shows it." },
	[DF_AVAILABLE] = { "cfs_filesystem_space_available_bytes", "What users can still write." },
	[INTERVAL] = { "cfs_scrub_interval_seconds", "Time between automatic scrubs; 0: off." },
	[RUNNING] = { "cfs_scrub_running", "1 if a scrub is running." },
	[READ_BYTES] = { "cfs_scrub_running_read_bytes",
			 "File data that the running scrub has read on each replica." },
	[LAST_END] = { "cfs_scrub_last_end_timestamp_seconds", "When the last scrub ended." },
	[LAST_DURATION] = { "cfs_scrub_last_duration_seconds", "How long the last scrub took." },
	[LAST_COMPLETE] = { "cfs_scrub_last_complete", "1 if the last scrub read every replica." },
	[LAST_REPAIRED] = { "cfs_scrub_last_repaired_blocks",
			    "Blocks that the last scrub repaired." },
	[LAST_UNREPAIRED] = { "cfs_scrub_last_unrepaired_blocks",
			      "Blocks that it could not repair, although a good replica exists." },
	[LAST_LOST] = { "cfs_scrub_last_lost_blocks",
			"Blocks that it found damaged on every replica that it read." },
	[LAST_CONFLICTS] = { "cfs_scrub_last_conflicting_blocks",
			     "Blocks for which it could not tell which replica is right." },
	[LAST_METADATA] = { "cfs_scrub_last_metadata_differences",
			    "Ranges of keys in which it found that the replicas differ." },
};

/* -1: unknown. */
static int64_t scrub_value(const struct integrity *it, enum scrub_metric metric)
{
	const struct scrub_run *last = &it->last;
	const uint64_t values[] = {
		[DAMAGED] = integrity_is_damaged(it),
		[DATA_LOSS] = it->loss.causes != 0,
		[SNAPSHOTS] = it->snapshots.count,
		[NEWEST_SNAPSHOT] = it->snapshots.newest_s,
		[SCHEDULE_STOPPED] = *it->snapshots.problem != 0,
		[READ_ONLY] = it->snapshots.mode != 0,
		[DF_USED] = it->space.used,
		[DF_AVAILABLE] = it->space.available,
		[INTERVAL] = it->interval_s,
		[RUNNING] = it->running.started_s != 0,
		[READ_BYTES] = it->running.bytes,
		[LAST_END] = last->ended_s,
		[LAST_DURATION] = last->ended_s - last->started_s,
		[LAST_COMPLETE] = scrub_run_is_complete(last),
		[LAST_REPAIRED] = last->blocks_repaired,
		[LAST_UNREPAIRED] = last->blocks_unrepaired,
		[LAST_LOST] = last->blocks_lost,
		[LAST_CONFLICTS] = last->blocks_in_conflict,
		[LAST_METADATA] = last->metadata_differences,
	};

	/* A replica can report damage while the server is silent. */
	if (metric == DAMAGED && values[DAMAGED])
		return 1;
	if (!it->fs || it->err || (metric == READ_BYTES && !it->running.started_s) ||
	    (metric == NEWEST_SNAPSHOT && !it->snapshots.count) ||
	    ((metric == DF_USED || metric == DF_AVAILABLE) && !it->space.is_known) ||
	    (metric >= LAST_END && !last->started_s))
		return -1;
	return (int64_t)values[metric];
}

enum block_count { BLOCKS_REPAIRED, BLOCKS_DAMAGED, BLOCKS_UNSYNCED };

static void write_replicas(const struct writer *w, enum block_count which)
{
	for (size_t i = 0; i < w->s->config->nr_fs; i++) {
		const struct integrity *it = &w->s->integrity[i];

		for (size_t k = 0; k < it->nr_replicas; k++) {
			const struct replica_damage *r = &it->replicas[k];
			const uint64_t counts[] = { r->repaired, r->damaged, r->unsynced };

			if (!r->err)
				SAMPLE(w, counts[which], "filesystem", it->name, "node", r->name);
		}
	}
}

/* SO_FAR is -1 at first. */
static int64_t worse_of(enum scrub_metric metric, int64_t so_far, int64_t value)
{
	const bool is_low_bad = metric == LAST_END || metric == LAST_COMPLETE || metric == INTERVAL;

	return so_far < 0 || (value < so_far) == is_low_bad ? value : so_far;
}

static void write_scrubs(struct writer *w)
{
	for (enum scrub_metric m = 0; m < ARRAY_LEN(scrub_metrics); m++) {
		int64_t of_volumes = -1;

		begin(w, scrub_metrics[m][0], scrub_metrics[m][1]);
		for (size_t i = 0; i < w->s->config->nr_fs; i++) {
			int64_t value = scrub_value(&w->s->integrity[i], m);

			if (value >= 0 && w->s->integrity[i].is_data)
				of_volumes = worse_of(m, of_volumes, value);
			else if (value >= 0)
				SAMPLE(w, (uint64_t)value, "filesystem", w->s->integrity[i].name);
		}
		if (of_volumes >= 0 && m != SNAPSHOTS && m != SCHEDULE_STOPPED && m != READ_ONLY)
			SAMPLE(w, (uint64_t)of_volumes, "filesystem", CONFIG_ALL_VOLUMES);
	}
	begin(w, "cfs_replica_repaired_blocks_total",
	      "Blocks repaired since the replica was made.");
	write_replicas(w, BLOCKS_REPAIRED);
	begin(w, "cfs_replica_damaged_blocks", "Blocks of the replica that wait for a repair.");
	write_replicas(w, BLOCKS_DAMAGED);
	begin(w, "cfs_replica_unsynced_blocks_total",
	      "Unsynced blocks taken from other replicas after a power loss.");
	write_replicas(w, BLOCKS_UNSYNCED);
}

/* ---- declared jobs ---- */

enum job_metric { COPIES_RUNNING, COPIES_WANTED, JOB_DOWN };

static const char *const job_metrics[][2] = {
	[COPIES_RUNNING] = { "cfs_job_copies_running", "Copies of a declared job that are ready." },
	[COPIES_WANTED] = { "cfs_job_copies_wanted", "Its declared copies; 0 if it is stopped." },
	[JOB_DOWN] = { "cfs_job_down",
		       "1 if it should run or have succeeded, and does or has not." },
};

/* Prometheus has its own label "job". COPY counts from 1; 0: the sample is of the whole job. */
static void write_job_sample(const struct writer *w, uint64_t value, const struct config_job *job,
			     size_t copy)
{
	char uid[24], number[24];

	snprintf(uid, sizeof(uid), "%u", job->owner);
	snprintf(number, sizeof(number), "%zu", copy);
	SAMPLE(w, value, "name", job->name, "uid", uid, copy ? "copy" : NULL, number);
}

static void write_jobs(struct writer *w)
{
	const struct config *c = w->s->config;

	for (enum job_metric m = 0; m < ARRAY_LEN(job_metrics); m++) {
		begin(w, job_metrics[m][0], job_metrics[m][1]);
		for (size_t i = 0; i < c->nr_jobs; i++) {
			const struct job_summary *sum = &w->s->jobs[i];
			const uint64_t values[] = { sum->nr_running, sum->nr_wanted, sum->is_down };

			write_job_sample(w, values[m], &c->jobs[i], 0);
		}
	}
	/* A sum would fall when a job gets fewer copies, and a counter must not. */
	begin(w, "cfs_job_restarts_total", "Runs of a copy after its own or a node's failure.");
	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++)
		for (size_t i = 0; i < job->nr_copies; i++)
			write_job_sample(w, job->copies[i].restarts, job, i + 1);
}

/* ---- quotas ---- */

void metrics_write_quotas(FILE *out, const struct status *s, const struct quota_lines *lines)
{
	const size_t nr_lines = lines ? lines->nr : 0;
	static const char *const metrics[][2] = {
		{ "cfs_quota_used_bytes", "Space that counts against a quota." },
		{ "cfs_quota_soft_limit_bytes", "The soft limit on space." },
		{ "cfs_quota_hard_limit_bytes", "The hard limit on space." },
		{ "cfs_quota_used_files", "Inodes that count against a quota." },
		{ "cfs_quota_soft_limit_files", "The soft limit on inodes." },
		{ "cfs_quota_hard_limit_files", "The hard limit on inodes." },
	};
	struct writer w = { out, s };

	begin(&w, "cfs_quota_complete",
	      "0 if quotas are left out: they need root, a mount, and servers that answer.");
	SAMPLE(&w, lines && !lines->is_partial, NULL);
	for (size_t m = 0; m < ARRAY_LEN(metrics); m++) {
		begin(&w, metrics[m][0], metrics[m][1]);
		for (size_t i = 0; i < nr_lines; i++) {
			const struct quota_line *l = &lines->of[i];
			const struct quota_sum *sum = m < 3 ? &l->bytes : &l->files;
			const uint64_t values[] = { sum->used, sum->soft, sum->hard };

			/* A limit of 0 is none. */
			if (m % 3 == 0 || values[m % 3])
				SAMPLE(&w, values[m % 3], "filesystem", l->fs, "type", l->type,
				       "id", l->id);
		}
	}
}

/* ---- transports ---- */

/* TRANSPORT may be NULL. */
static void write_link_sample(const struct writer *w, uint64_t value, const json_t *link,
			      const char *transport)
{
	SAMPLE(w, value, "from", field_text(link, "from"), "to", field_text(link, "to"), "kind",
	       field_text(link, "kind"), transport ? "transport" : NULL, transport);
}

static void write_transports(struct writer *w)
{
	const json_t *links = json_object_get(w->s->transports, "links");
	json_t *row;
	size_t i;

	begin(w, "cfs_link_unchecked_nodes",
	      "Nodes that are up, but whose links were not checked.");
	SAMPLE(w, w->s->health.nr_left_out, NULL);
	begin(w, "cfs_node_rdma_usable", "1 if cfsd on the node can use an RDMA device.");
	json_array_foreach(json_object_get(w->s->transports, "nodes"), i, row)
		SAMPLE(w, !*field_text(row, "obstacle"), "node", field_text(row, "name"));
	begin(w, "cfs_link_connections", "Open connections that have carried bulk data.");
	json_array_foreach(links, i, row) {
		uint64_t on_rdma = field_count(row, "rdma_connections");

		write_link_sample(w, on_rdma, row, "rdma");
		write_link_sample(w, field_count(row, "connections") - on_rdma, row, "tcp");
	}
	begin(w, "cfs_link_bytes_total", "Bytes of such connections, in both directions.");
	json_array_foreach(links, i, row) {
		write_link_sample(w, field_count(row, "rdma_bytes"), row, "rdma");
		write_link_sample(w, field_count(row, "tcp_bytes"), row, "tcp");
	}
	begin(w, "cfs_link_rdma_fallbacks_total", "Times that a connection fell back to TCP.");
	json_array_foreach(links, i, row)
		write_link_sample(w, field_count(row, "fallbacks"), row, NULL);
}

/* ---- latencies ---- */

#define DURATION "cfs_request_duration_seconds"

static void write_histogram(struct writer *w, const char *node, const char *operation,
			    const uint64_t fields[LATENCY_FIELDS])
{
	uint64_t count = 0;
	char bound[24];

	w->name = DURATION "_bucket";
	for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
		count += fields[i];
		snprintf(bound, sizeof(bound), "%g", (double)latency_bound_us(i) / 1e6);
		SAMPLE(w, count, "node", node, "operation", operation, "le",
		       i + 1 < LATENCY_BUCKETS ? bound : "+Inf");
	}
	w->name = DURATION "_sum";
	write_series(w, (const char *const[]){ "node", node, "operation", operation, NULL });
	fprintf(w->out, " %.6f\n", (double)fields[LATENCY_SUM] / 1e6);
	w->name = DURATION "_count";
	SAMPLE(w, count, "node", node, "operation", operation);
}

static void write_latencies(struct writer *w)
{
	static const char *const operations[LATENCY_KINDS] = { "fsync", "read", "write",
							       "metadata" };
	const struct node_latencies *all = w->s->latencies;

	fputs("# HELP " DURATION " Time that a server took to answer a mount's request.\n"
	      "# TYPE " DURATION " histogram\n",
	      w->out);
	for (size_t i = 0; all && i < w->s->config->nr_nodes; i++)
		for (size_t kind = 0; all[i].is_known && kind < LATENCY_KINDS; kind++)
			write_histogram(w, w->s->config->nodes[i].name, operations[kind],
					all[i].of[kind]);
}

/* ---- the cluster ---- */

static void write_links(struct writer *w)
{
	const struct health_map *m = &w->s->health.map;

	begin(w, "cfs_link_closed_ports", "Ports of a node that another node cannot connect to.");
	for (size_t from = 0; from < m->nr_sources; from++)
		for (size_t to = 0; to < m->nr_targets && m->has_answered[from]; to++)
			if (from != to)
				SAMPLE(w, health_closed_ports(m, from, to), "from",
				       node_name_or(w->s->config, m->ids[from], ""), "to",
				       node_name_or(w->s->config, m->ids[to], ""));
}

void metrics_write(FILE *out, const struct status *s)
{
	struct writer w = { out, s };

	begin(&w, "cfs_up", "1 if this machine could get the state of the cluster.");
	fprintf(out, "cfs_up %d\n", s != NULL);
	if (!s)
		return;
	begin(&w, "cfs_build_info", "The version of CFS on this machine.");
	SAMPLE(&w, 1, "version", PACKAGE_VERSION);
	begin(&w, "cfs_health", "As cfs status --check: 0 healthy, 1 degraded, 2 down.");
	SAMPLE(&w, s->verdict, NULL);
	begin(&w, "cfs_quorum", "1 if this node finds a quorum.");
	SAMPLE(&w, s->quorum, NULL);
	begin(&w, "cfs_cluster_level", "The level that cfs upgrade raises.");
	SAMPLE(&w, s->config->level, NULL);
	begin(&w, "cfs_version_mismatch", "1 if the nodes run different versions.");
	SAMPLE(&w, s->has_version_mismatch, NULL);
	write_links(&w);
	write_transports(&w);
	/* Without a quorum the configuration may be old, and would contradict the other nodes. */
	if (!s->quorum)
		return;
	write_nodes(&w);
	write_disks(&w);
	write_filesystems(&w);
	write_data(&w);
	write_latencies(&w);
	write_scrubs(&w);
	write_external(&w);
	write_jobs(&w);
}
