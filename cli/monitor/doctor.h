/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs doctor: asks every node for facts about its machine, and turns them into findings. */
#ifndef CFS_CLI_DOCTOR_H
#define CFS_CLI_DOCTOR_H

#include "cli/status/status.h"

enum doctor_result { DOCTOR_OK, DOCTOR_UNCHECKED, DOCTOR_WARNING, DOCTOR_PROBLEM };

struct doctor_node {
	json_t *facts; /* as in cfsd/facts.h; NULL: the node sent none */
	int error; /* why not; -ENOSYS: its version is too old; 0: no connection */
	bool has_clock;
	/* Its clock is ahead of this machine's by the offset, give or take the margin. */
	int64_t clock_offset_ms, clock_margin_ms;
};

struct doctor {
	const struct status *status;
	struct doctor_node *nodes; /* in the order of the configuration */
	json_t *findings; /* objects with check, result, node, text and remedy */
	const char *check; /* the one that is running */
};

/* doctor_ask.c. Fills d->nodes. 0 or -errno. */
int doctor_ask(struct doctor *d, const struct cli_node *n);

/* doctor_judge.c, pure. Fills d->findings. */
void doctor_judge(struct doctor *d);

/* doctor_findings.c, pure. */
const char *doctor_result_name(enum doctor_result result);
/* Adds a finding of the running check, and takes TEXT. NODE and REMEDY may be NULL. */
void doctor_report(struct doctor *d, enum doctor_result result, const char *node, json_t *text,
		   const char *remedy);
/* Returns a new array with the first few FINDINGS of each kind. */
json_t *doctor_summarize(const json_t *findings);

/* doctor_corosync.c, pure. */
void doctor_check_corosync(struct doctor *d);

/* doctor_kernel.c, pure. */
void doctor_check_kernels(struct doctor *d);

/* doctor_rdma.c, pure. */
void doctor_check_rdma(struct doctor *d);

/* doctor_jobs.c. Pure, but for the names of users. */
void doctor_check_jobs(struct doctor *d);
void doctor_check_containers(struct doctor *d);

/* doctor_accounts.c, pure. */
void doctor_check_accounts(struct doctor *d);

#endif
