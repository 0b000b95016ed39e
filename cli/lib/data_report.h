/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gets the account of a filesystem's bytes (fs/objects/data_account.h) from its primary. */
#ifndef CFS_CLI_LIB_DATA_REPORT_H
#define CFS_CLI_LIB_DATA_REPORT_H

#include "cli/lib/node.h"
#include "common/encoding/json.h"
#include "fs/objects/data_account.h"

struct data_report {
	int err; /* why the primary has not answered; the account then has only the own replicas */
	struct data_account account;
	unsigned due; /* the replicas that each byte should have, given the nodes */
	uint64_t version; /* of the primary's configuration */
	uint64_t waiting; /* bytes that are still to spread, at most */
	bool is_busy;
	int move_error; /* the errno of the last move of data, or 0 */
	char stuck[64]; /* what has failed for a while, as the words after "cannot" */
};

/* One report for each filesystem of a configuration, in its order. */
struct data_reports {
	struct data_report *v;
	size_t nr;
};

#define DATA_REPORT(name) \
	__attribute__((cleanup(data_report_release))) struct data_report name = { 0 }
#define DATA_REPORTS(name) \
	__attribute__((cleanup(data_reports_release))) struct data_reports name = { 0 }

/* Replaces REPORT, and returns its `err`. */
int data_report_ask(const struct cli_node *n, const struct config_fs *fs,
		    struct data_report *report);
/* NODE_ERRS may be NULL; a node with an error there is not asked. 0 or -ENOMEM. */
int data_reports_ask(const struct cli_node *n, const struct config *c, const int *node_errs,
		     struct data_reports *ret_reports);
void data_report_release(struct data_report *report);
void data_reports_release(struct data_reports *reports);

enum { DATA_FAULTS_LEN = 48 };
/* What the worst of the coded data survives, as a clause that begins with "it". Returns TEXT. */
const char *data_report_faults(const struct data_account *a, char text[DATA_FAULTS_LEN]);

/* The field "data" of cfs-fs(1). It is null if REPORT is NULL or has an error. */
json_t *data_report_json(const struct config *c, const struct data_report *report);

#endif
