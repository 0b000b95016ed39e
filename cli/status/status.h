/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The state of the cluster as this node sees it. The table of cfs status, its JSON, --check, the
 * metrics and cfs doctor all read this one model.
 */
#ifndef CFS_CLI_STATUS_H
#define CFS_CLI_STATUS_H

#include "cli/status/health_report.h"
#include "cli/lib/data_report.h"
#include "cli/lib/integrity.h"
#include "cli/lib/job_state.h"
#include "cli/status/upgrade_rest.h"
#include "cli/lib/versions.h"
#include "cluster/lease/balance.h"
#include "procfs-cluster/combine/summary.h"

/* The values are the exit statuses of cfs status --check. */
enum status_verdict { STATUS_HEALTHY, STATUS_DEGRADED, STATUS_DOWN };

/* Stands in the id of a problem that several data volumes share. */
#define STATUS_ALL_VOLUMES "data volumes"

/* Whom to ask in a large cluster. In a small one it is always every node. */
enum status_scope {
	STATUS_SUMMARY, /* the leader, and a bounded number of nodes */
	STATUS_EXTERNAL, /* also every node about its external filesystems */
	STATUS_ALL,
};

struct status {
	const struct config *config;
	bool quorum;
	uint32_t
		leader; /* without a quorum: the leader that a minority of the voters names, or 0 */
	bool *answers; /* without a quorum: for each node, whether it answers this machine */
	bool is_summarized; /* not every node was asked */
	struct summary summary; /* empty unless the leader gave one */
	json_t *shared; /* of drift_ask() */
	struct health_report health;
	struct versions versions;
	bool has_version_mismatch;
	struct upgrade_rest upgrade;
	/* For each filesystem; an external one has fs 0. NULL without a quorum. */
	struct integrity *integrity;
	json_t *disks; /* cli/status/disks.h; NULL without a quorum */
	struct data_reports data; /* empty without a quorum */
	json_t *tier_problems; /* cli/status/tiers.h; NULL without a quorum */
	struct job_summary *jobs; /* for each declared job; NULL without a quorum */
	struct usages usages; /* empty before status_ask_usages() */
	json_t *transports; /* cli/status/transports.h; NULL before status_ask_transports() */
	struct node_latencies *latencies; /* for each node; NULL before status_ask_latencies() */
	enum status_verdict verdict;
	json_t *problems; /* the objects that cfs-status(1) describes; the worst come first */
	json_t *warnings; /* the same, for what leaves the cluster healthy */
};

/* status.c. Asks the cluster and judges it. NULL after saying why on stderr ("cfs VERB: ..."). */
struct status *status_ask(const char *verb, const struct cli_node *n, enum status_scope scope);
/* Adds the use of disks and filesystems, if the leader answers. */
void status_ask_usages(struct status *s, const struct cli_node *n);
/* Adds the RDMA devices, and the traffic of the links. */
void status_ask_transports(struct status *s, const struct cli_node *n);
void status_ask_latencies(struct status *s, const struct cli_node *n);
/* Leaves what ordinary users may see. Why a job is down can quote its check's output. */
void status_hide_private(struct status *s);
void status_free_p(struct status **slot);
#define _cleanup_status_ __attribute__((cleanup(status_free_p)))

/* status_judge.c, pure. NODE, FS and JOB are indexes into the configuration. */
bool status_node_is_up(const struct status *s, size_t node);
const char *status_node_state(const struct status *s, size_t node);
/* Needs a quorum. */
bool status_fs_is_served(const struct status *s, size_t fs);
/* Sets verdict, problems and warnings. */
void status_judge(struct status *s);
const char *status_verdict_name(enum status_verdict verdict);

/* status_causes.c, pure. Sets the field "cause" of the problems. */
void status_find_causes(struct status *s);
/* status_since.c. Sets the field "since" of the problems for which the cluster knows it. */
void status_ask_since(struct status *s, const struct cli_node *n);

/* status_show.c */
/* A full disk does not count. Needs the usages. */
bool status_node_is_filling(const struct status *s, const struct config_node *n);
json_t *status_json(const struct status *s);
/* These print on stdout. */
void status_print_table(const struct status *s);
/* The same, but it does not shorten the lists of a large cluster. */
void status_print_full_table(const struct status *s);
void status_print_json(const struct status *s);
void status_print_check(const struct status *s);

/* status_volumes.c: the lines of the table that sum up the data volumes. The last two need a
 * quorum. */
void status_print_volumes(const struct status *s);
void status_print_volume_scrubs(const struct status *s);
void status_print_volume_losses(const struct status *s);
/* status_space.c: what waits for space. Needs the usages. */
void status_print_space(const struct status *s);

/* status_jobs.c: the part of the table, and of the JSON, that is about declared jobs. */
void status_print_jobs(const struct status *s, size_t max_shown);
json_t *status_jobs_json(const struct status *s);
/* Only root's jobs count for the cluster's health. Needs a quorum. */
bool status_job_is_problem(const struct status *s, size_t job);
json_t *status_job_remedy(const char *name, enum job_phase phase);

#endif
