/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What several of the commands need. Each function ends the program with a message if it fails. */
#ifndef CFS_CLI_OPENSSI_NEED_H
#define CFS_CLI_OPENSSI_NEED_H

#include <stdint.h>

#include "cli/openssi/openssi.h"
#include "common/encoding/json.h"

/* STATUS is the result of reading the file PATH below /cluster/proc. */
void need_success(const struct request *rq, int status, const char *path);
int need_proc(const struct request *rq);
/* As of cluster_proc_members(). With NODE, only that node. */
json_t *need_members(const struct request *rq, const char *node);
uint32_t need_pid(const struct request *rq, const char *text);

#endif
