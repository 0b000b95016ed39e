/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Configurations with declared jobs, for tests. */
#ifndef CFS_TESTS_JOB_CONFIG_H
#define CFS_TESTS_JOB_CONFIG_H

#include "cluster/config/config_job.h"
#include "tests/lib/service_config.h"

/* DEF may be NULL. Its missing strings are empty, and its missing count is 1. */
static inline void put_job_change(struct wire_writer *w, struct wire_job_change change,
				  const struct wire_job_definition *def)
{
	struct wire_job_definition whole = def ? *def : (struct wire_job_definition){ 0 };
	const char **texts[] = { &whole.after, &whole.apart, &whole.calendar, &whole.addresses,
				 &whole.limits };
	struct wire_writer bytes = { 0 };

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		*texts[i] = *texts[i] ?: "";
	whole.count = whole.count ?: 1;
	if (def)
		wire_put_job_definition(&bytes, &whole);
	change.definition = wire_blob_of(&bytes);
	wire_put_job_change(w, &change);
	wire_writer_release(&bytes);
}

static inline int apply_job_change(struct config *c, struct wire_job_change change,
				   const struct wire_job_definition *def)
{
	struct wire_writer w = { 0 };
	int r;

	put_job_change(&w, change, def);
	r = apply_command(c, CMD_jobs_change,
			  &(struct cmd_jobs_change){ c->version + 1, wire_blob_of(&w) });
	wire_writer_release(&w);
	return r;
}

static inline int add_job(struct config *c, uint32_t owner, const char *name,
			  struct wire_job_definition def)
{
	return apply_job_change(c, (struct wire_job_change){ owner, name, .restarts = true }, &def);
}

#endif
