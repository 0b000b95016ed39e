/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nodes tell the leader how they are used, and it balances and spreads by that. */
#ifndef CFS_CLUSTER_MEMBER_USAGE_H
#define CFS_CLUSTER_MEMBER_USAGE_H

#include <stdint.h>

struct cluster;
struct wire_node_report;

void usage_tick(struct cluster *cl, uint64_t now);
void usage_note_report(struct cluster *cl, const struct wire_node_report *report);
void usage_serve(struct cluster *cl);

#endif
