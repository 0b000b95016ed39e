/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A sample is the state of the cluster at one moment, as the JSON object that cfs-top(1) describes.
 * Its strings hold no control characters. A figure that is not known is null.
 */
#ifndef CFS_CLI_TOP_SAMPLE_H
#define CFS_CLI_TOP_SAMPLE_H

#include <jansson.h>

/* Rates need two samples. The second follows the first after this time. */
enum { SAMPLE_FIRST_DELAY_MS = 500 };

/* Reads /cluster/proc, which may take long. Any thread. 0, or an error of cluster_proc.h. */
int sample_take(json_t **ret_sample);

#endif
