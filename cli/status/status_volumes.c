/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the table of cfs status says about the data volumes. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "cli/lib/lookup.h"
#include "cli/lib/units.h"
#include "cli/status/status.h"
#include "cluster/config/config_spread.h"

static void print_coded(const struct status *s)
{
	char size[UNITS_LEN], faults[DATA_FAULTS_LEN];
	size_t nr_crowded = 0;

	for (size_t i = 0; i < s->data.nr; i++)
		if (s->data.v[i].account.coded)
			printf("coded data of %s: %s; %s\n", s->config->fs[i].name,
			       units_size(s->data.v[i].account.coded, size),
			       data_report_faults(&s->data.v[i].account, faults));
	for (struct stripe set = { 0 }; config_stripe_next(s->config, &set);)
		nr_crowded += config_stripe_rack_share(s->config, &set) > CODE_M(set.code);
	if (nr_crowded)
		printf("WARNING: %zu stripe sets would not survive the failure of a rack. Put the "
		       "nodes into more racks, or choose a code with more parity shards.\n",
		       nr_crowded);
}

void status_print_volumes(const struct status *s)
{
	const struct config *c = s->config;
	size_t nr = 0, nr_short = 0, nr_moving = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (!fs->is_data)
			continue;
		nr++;
		nr_short += replicas_ready(c, fs) < replicas_due(c, fs) || fs->lacks_shards;
		nr_moving += fs->nr_members > fs->copies;
	}
	if (!nr)
		return;
	printf("\ndata volumes: %zu", nr);
	if (nr_short)
		printf("; short of replicas: %zu", nr_short);
	else if (s->quorum)
		printf(", all in sync");
	if (nr_moving)
		printf("; moving: %zu", nr_moving);
	printf(" (cfs fs volumes lists them)\n");
	print_coded(s);
}

void status_print_volume_scrubs(const struct status *s)
{
	uint64_t oldest_s = UINT64_MAX, repaired = 0;
	size_t nr = 0, nr_complete = 0, nr_running = 0;
	char date[INTEGRITY_DATE_LEN];

	for (const struct integrity *it = s->integrity; it < s->integrity + s->config->nr_fs;
	     it++) {
		if (!it->is_data)
			continue;
		nr++;
		nr_running += it->running.started_s != 0;
		for (size_t i = 0; i < it->nr_replicas; i++)
			repaired += it->replicas[i].repaired;
		if (scrub_run_is_complete(&it->last)) {
			nr_complete++;
			oldest_s = MIN(oldest_s, it->last.ended_s);
		}
	}
	if (!nr)
		return;
	printf("scrub of the data volumes: %zu of %zu finished", nr_complete, nr);
	if (nr_complete)
		printf(", the oldest %s", integrity_date(oldest_s, date));
	if (nr_running)
		printf("; %zu running", nr_running);
	if (repaired)
		printf("; blocks repaired: %" PRIu64, repaired);
	putchar('\n');
}

void status_print_volume_losses(const struct status *s)
{
	char date[INTEGRITY_DATE_LEN];
	uint64_t last_s = 0;
	unsigned causes = 0;
	size_t nr = 0;

	for (const struct integrity *it = s->integrity; it < s->integrity + s->config->nr_fs;
	     it++) {
		if (!it->is_data || !it->loss.causes)
			continue;
		nr++;
		causes |= it->loss.causes;
		last_s = MAX(last_s, it->loss.found_s);
	}
	if (!nr)
		return;
	printf("\nDATA LOSS: %zu of the data volumes, last found on %s:\n", nr,
	       integrity_date(last_s, date));
	for (unsigned cause = 1; cause; cause <<= 1)
		if (causes & cause)
			printf("  - %s\n", loss_cause_text(cause));
	printf("%s. %s\nRestore or remove them. Then run cfs fs acknowledge-loss %s as root.\n",
	       INTEGRITY_FIND_MISSING, INTEGRITY_FIND_DAMAGED, CONFIG_ALL_VOLUMES);
}
