/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/top/sampler.h"

#include <errno.h>

#include "cli/top/sample.h"
#include "common/cleanup.h"
#include "common/worker.h"

struct sampler {
	pthread_t thread;
	struct query query;
	json_t *sample;
	int status;
};

static void *run(void *arg)
{
	struct sampler *s = arg;

	s->status = sample_take(&s->query, &s->sample);
	return NULL;
}

int sampler_start(const struct query *q, struct sampler **ret_s)
{
	_cleanup_free_ struct sampler *s = calloc(1, sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	s->query = *q;
	r = worker_start_plain(run, s, &s->thread);
	if (r < 0)
		return r;
	*ret_s = TAKE_PTR(s);
	return 0;
}

int sampler_finish(struct sampler *s, json_t **ret_sample)
{
	int r;

	if (pthread_tryjoin_np(s->thread, NULL))
		return 0;
	r = s->status;
	if (r >= 0)
		*ret_sample = s->sample;
	free(s);
	return r < 0 ? r : 1;
}
