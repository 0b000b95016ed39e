/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes one sample on a thread of its own, so that the screen does not wait for the cluster. */
#ifndef CFS_CLI_TOP_SAMPLER_H
#define CFS_CLI_TOP_SAMPLER_H

#include "cli/top/list.h"
#include "common/encoding/json.h"

struct sampler;

/* 0 or -errno. */
int sampler_start(const struct query *q, struct sampler **ret_s);
/* Returns 0 while the thread works. Otherwise frees S, and returns 1 with the sample, or -errno. */
int sampler_finish(struct sampler *s, json_t **ret_sample);

#endif
