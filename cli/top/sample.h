/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A sample is the state of the cluster at one moment, as the JSON object that cfs-top(1) describes.
 * Its strings hold no control characters. A figure that is not known is null.
 */
#ifndef CFS_CLI_TOP_SAMPLE_H
#define CFS_CLI_TOP_SAMPLE_H

#include "cli/top/list.h"
#include "common/encoding/json.h"

/* Rates need two samples. The second follows the first after this time. */
enum { SAMPLE_FIRST_DELAY_MS = 500 };
enum { SAMPLE_BUSIEST_NODES = 16 };

/*
 * Reads /cluster/proc, which may take long. In a large cluster it reads only the processes that Q
 * needs, or those of the busiest nodes if Q has no filter. Any thread. 0, or an error of
 * cluster_proc.h.
 */
int sample_take(const struct query *q, json_t **ret_sample);
/* The nodes whose processes were read; NULL: all. */
static inline const json_t *sample_scope(const json_t *sample)
{
	return json_object_get(sample, "processes_of");
}

#endif
