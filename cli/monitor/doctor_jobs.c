/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The checks of cfs doctor that are about declared jobs. */
#include <stdio.h>

#include "cli/lib/job_state.h"
#include "cli/lib/json.h"
#include "cli/monitor/doctor.h"
#include "common/bytes.h"
#include "common/input.h"
#include "migrate/declared/external.h"

struct subject {
	struct doctor *d;
	const struct config_job *job;
	struct unit unit;
	char label[JOB_USER_MAX + CONFIG_NAME_MAX];
};

static void each_job(struct doctor *d, void (*check)(const struct subject *s))
{
	const struct config *c = d->status->config;
	char user[JOB_USER_MAX];

	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++) {
		struct subject s = { d, job };

		snprintf(s.label, sizeof(s.label), "%s%s%s",
			 job->owner ? job_user_name(job->owner, user) : "", job->owner ? "/" : "",
			 job->name);
		if (job->wish != JOB_WISH_REMOVE && unit_parse_job(&s.unit, job, NULL))
			check(&s);
		unit_release(&s.unit);
	}
}

static void check_command(const struct subject *s)
{
	const struct external e = external_command(&s->unit);
	char remedy[256];

	if (!e.program || unit_number(&s->unit, UNIT_EXTERNAL, 0))
		return;
	snprintf(remedy, sizeof(remedy), "Either %s, or run cfs job set %s --allow-external.",
		 e.remedy, s->label);
	doctor_report(s->d, DOCTOR_WARNING, NULL,
		      json_sprintf("the job %s calls %s %s, whose work CFS cannot end, so it could "
				   "run twice",
				   s->label, e.program, e.verb),
		      remedy);
}

void doctor_check_jobs(struct doctor *d)
{
	each_job(d, check_command);
}

/* ---- containers ---- */

/* The package that a node with PROGRAMS lacks for the job, or NULL. */
static const char *missing_package(const struct subject *s, const json_t *programs)
{
	const struct unit *u = &s->unit;
	const bool is_rootless = s->job->def->uid;
	const bool has_network =
		unit_text(u, UNIT_NETWORK) ||
		(unit_text(u, UNIT_ADDRESS) &&
		 !(is_rootless && (unit_text(u, UNIT_PUBLISH) || unit_text(u, UNIT_COMPOSE))));
	const bool has_pasta = is_rootless && json_object_get(programs, "pasta");
	const struct {
		const char *program, *package;
		bool is_needed;
	} needs[] = {
		{ "podman", "podman", true },
		{ "crun", "crun", true },
		{ "newuidmap", "uidmap", is_rootless },
		{ "slirp4netns", "slirp4netns", !has_network && !has_pasta },
		{ "docker-compose", "docker-compose", unit_text(u, UNIT_COMPOSE) },
	};

	for (size_t i = 0; i < ARRAY_LEN(needs); i++)
		if (needs[i].is_needed && !json_object_get(programs, needs[i].program))
			return needs[i].package;
	return NULL;
}

/* Appends the ranges that TEXT, as in subuid(5), gives to the job's user. */
static void put_ranges(const struct subject *s, const char *text, struct wire_writer *ranges)
{
	struct text rest = input_of(text), line;
	char user[JOB_USER_MAX], number[16];

	job_user_name(s->job->def->uid, user);
	snprintf(number, sizeof(number), "%u", s->job->def->uid);
	while (text_line(&rest, &line)) {
		const char *colon = memchr(line.p, ':', text_len(line));
		const struct text name = { line.p, colon ?: line.p };

		if (colon && (text_is(name, user) || text_is(name, number)))
			text_put(ranges, colon, (size_t)(line.end - colon));
	}
}

/* FIRST has the ranges of the node FIRST_NODE, or gets those of this one. */
static void compare_ranges(const struct subject *s, const json_t *facts, const char *node,
			   struct wire_writer *first, const char **first_node)
{
	struct wire_writer ranges = { 0 };
	bool differs;

	put_ranges(s, field_text(facts, "subuid"), &ranges);
	put_ranges(s, field_text(facts, "subgid"), &ranges);
	differs = ranges.len && first->len &&
		  (ranges.len != first->len || memcmp(ranges.buf, first->buf, ranges.len) != 0);
	if (!ranges.len || differs)
		doctor_report(s->d, differs ? DOCTOR_PROBLEM : DOCTOR_WARNING, node,
			      differs ?
				      json_sprintf("the user of the job %s has other subordinate "
						   "ids on %s than on %s",
						   s->label, node, *first_node) :
				      json_sprintf("the user of the job %s has no subordinate ids "
						   "on %s",
						   s->label, node),
			      "Give the user the same lines in /etc/subuid and /etc/subgid on all "
			      "nodes.");
	if (!first->len && ranges.len && !text_put(first, (const char *)ranges.buf, ranges.len))
		*first_node = node;
	wire_writer_release(&ranges);
}

static void check_container(const struct subject *s)
{
	const struct config *c = s->d->status->config;
	struct wire_writer ranges = { 0 };
	const char *first_node = NULL;
	char remedy[128];

	for (size_t i = 0; unit_is_container(&s->unit) && i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[i];
		const json_t *facts = s->d->nodes[i].facts;
		const json_t *programs = json_object_get(facts, "programs");
		const char *package = missing_package(s, programs);

		if (!programs || !config_job_allows(s->job, n->id) ||
		    (n->use == NODE_WITNESS && !s->job->def->nodes.n))
			continue;
		snprintf(remedy, sizeof(remedy),
			 "Install the package %s there, or keep the job away with --nodes.",
			 package ?: "");
		if (package)
			doctor_report(s->d, DOCTOR_PROBLEM, n->name,
				      json_sprintf("%s lacks %s, which the job %s needs", n->name,
						   package, s->label),
				      remedy);
		if (s->job->def->uid)
			compare_ranges(s, facts, n->name, &ranges, &first_node);
	}
	wire_writer_release(&ranges);
}

/* It says nothing in a cluster that has no use for containers. */
void doctor_check_containers(struct doctor *d)
{
	const size_t nr_nodes = d->status->config->nr_nodes, before = json_array_size(d->findings);
	size_t nr_able = 0;

	each_job(d, check_container);
	for (size_t i = 0; i < nr_nodes; i++) {
		const json_t *programs = json_object_get(d->nodes[i].facts, "programs");

		nr_able += json_object_get(programs, "podman") && json_object_get(programs, "crun");
	}
	if (nr_able && json_array_size(d->findings) == before)
		doctor_report(d, DOCTOR_OK, NULL,
			      json_sprintf("%zu of %zu nodes have Podman and crun for containers",
					   nr_able, nr_nodes),
			      NULL);
}
