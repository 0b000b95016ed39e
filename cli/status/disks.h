/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nodes' disks: a JSON array of the objects that cfs-disk(1) describes. */
#ifndef CFS_CLI_STATUS_DISKS_H
#define CFS_CLI_STATUS_DISKS_H

#include "cli/lib/json.h"
#include "cli/lib/node.h"

/* disks_ask.c. Asks each node that is up, unless NODE_ERRS, which may be NULL, has an error. */
json_t *disks_ask(const struct cli_node *n, const struct config *c, const int *node_errs);
/* The disks in one node's reply. */
json_t *disks_of_reply(const struct msg_disk_control_rep *rep, const char *node);
/* Asks one node. False also if it does not answer. */
bool disks_ask_has_failed(const struct cli_node *n, uint32_t node, const char *fs);

/* disks_show.c */
void disks_print_table(const json_t *disks);
/* The replicas that lie on another class of disk than they should. COUNTS may be NULL. */
size_t disks_count_misplaced(const json_t *disks, const struct config *c,
			     bool (*counts)(const struct config_fs *fs, const void *ctx),
			     const void *ctx);
/* A paragraph for each disk that needs the administrator. */
void disks_print_problems(const json_t *disks);
/* For the failed disk at that INDEX, as a sentence. */
const char *disks_remedy(const json_t *disks, size_t index);
bool disks_has_node(const json_t *disks, const char *node);
bool disks_has_node_with_several(const json_t *disks);
/* The failed disk of NODE that holds the replica of FS, or NULL. */
const json_t *disks_find_failed(const json_t *disks, const char *node, const char *fs);
bool disks_has_filling(const json_t *disks, const char *node);

#endif
