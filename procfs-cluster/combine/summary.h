/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A large cluster in one message: the sums of the nodes' figures, and a row for each node. Pure. */
#ifndef CFS_PROCFS_SUMMARY_H
#define CFS_PROCFS_SUMMARY_H

#include "procfs-cluster/combine/figures.h"
#include "wire/message.h"

enum { SUMMARY_TIMEOUT_MS = 8000 }; /* The leader may have to ask nodes. */

struct summary_row {
	uint32_t id;
	uint32_t first_cpu; /* the number of its processor 0 in the cluster */
	char version[FIGURES_VERSION_SIZE];
	uint64_t v[FIGURES_PER_NODE];
};

struct summary {
	struct figures sums;
	uint32_t nr_missing; /* running nodes that gave no figures */
	struct summary_row *rows; /* common/by_id.h; none unless they were asked for */
	size_t nr_rows;
};

/* Adds NODE's RECORD to SUMS and to ROWS, the field of proc_summary. 0, -EBADMSG or -ENOMEM. */
int summary_add(struct figures *sums, struct wire_writer *rows, uint32_t node, uint64_t age_ms,
		const struct wire_blob *record);
/* 0, -EBADMSG or -ENOMEM. */
int summary_decode(const struct msg_proc_summary_rep *rep, struct summary *ret);
void summary_release(struct summary *s);
/* NULL: the node gave no figures. */
const struct summary_row *summary_find(const struct summary *s, uint32_t node);
/* Writes a FILE of figures_cover(). stat needs the rows. 0 or the writer's error. */
int summary_show(const struct summary *s, unsigned file, struct wire_writer *out);

#endif
