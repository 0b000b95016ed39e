/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_job.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/config/config_apply.h"
#include "common/by_id.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/text.h"

#define ID_PREFIX "declared-"

/* ---- definitions ---- */

struct shared_definition {
	struct wire_job_definition def; /* borrows from `bytes` */
	unsigned refs; /* on any thread */
	uint32_t len;
	uint8_t bytes[];
};

static struct shared_definition *shared_of(const struct wire_job_definition *def)
{
	return (struct shared_definition *)def;
}

static void definition_unref(const struct wire_job_definition *def)
{
	if (def && !__atomic_sub_fetch(&shared_of(def)->refs, 1, __ATOMIC_ACQ_REL))
		free(shared_of(def));
}

int job_definition_set(const struct wire_job_definition **slot, const struct wire_blob *bytes)
{
	_cleanup_free_ struct shared_definition *s = NULL;
	struct wire_reader r;

	if (!bytes->len || bytes->len > CONFIG_DEFINITION_MAX)
		return -EINVAL;
	s = malloc(sizeof(*s) + bytes->len);
	if (!s)
		return -ENOMEM;
	s->refs = 1;
	s->len = bytes->len;
	r = (struct wire_reader){ memcpy(s->bytes, bytes->p, s->len), s->bytes + s->len };
	if (wire_get_job_definition(&r, &s->def) || r.p != r.end || !s->def.count ||
	    s->def.count > CONFIG_JOB_COPIES_MAX || s->def.restart > JOB_RESTART_NEVER)
		return -EINVAL;
	definition_unref(*slot);
	*slot = &TAKE_PTR(s)->def;
	return 0;
}

struct wire_blob job_definition_bytes(const struct wire_job_definition *def)
{
	return (struct wire_blob){ shared_of(def)->bytes, shared_of(def)->len };
}

/* ---- names ---- */

const char *copy_id_format(struct copy_id id, char ret_text[COPY_ID_MAX])
{
	snprintf(ret_text, COPY_ID_MAX, ID_PREFIX "%u-%u-%u", id.job, id.index, id.run);
	return ret_text;
}

struct copy_id copy_id_parse(const char *text)
{
	uint32_t numbers[3] = { 0 };

	if (strncmp(text, ID_PREFIX, strlen(ID_PREFIX)) != 0)
		return (struct copy_id){ 0 };
	text += strlen(ID_PREFIX) - 1;
	for (size_t i = 0; i < ARRAY_LEN(numbers) && *text == '-'; i++)
		numbers[i] = (uint32_t)strtoul(text + 1, (char **)&text, 10);
	return (struct copy_id){ numbers[0], numbers[1], numbers[2] };
}

bool job_names_have(const char *list, const char *name)
{
	struct text rest = text_of(list, strlen(list)), word;

	while (text_word(&rest, &word))
		if (text_is(word, name))
			return true;
	return false;
}

bool job_name_is_good(const char *name)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
				      "0123456789_.-";

	return apply_name_is_good(name, CONFIG_NAME_MAX) && !name[strspn(name, allowed)];
}

/* ---- lookups ---- */

const struct config_job *config_job_by_id(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->jobs, c->nr_jobs, id);
}

const struct config_job *config_job_by_name(const struct config *c, uint32_t owner,
					    const char *name)
{
	for (size_t i = 0; i < c->nr_jobs; i++)
		if (c->jobs[i].owner == owner && !strcmp(c->jobs[i].name, name))
			return &c->jobs[i];
	return NULL;
}

const struct config_copy *config_copy_by_id(const struct config *c, struct copy_id id)
{
	const struct config_job *job = config_job_by_id(c, id.job);

	return job && id.index < job->nr_copies ? &job->copies[id.index] : NULL;
}

const struct config_job *config_job_at(const struct config *c, const struct ip *ip,
				       struct copy_id except)
{
	char text[IP_TEXT_MAX];

	snprintf(text, sizeof(text), "%s", IP_TEXT(ip));
	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++)
		for (uint32_t i = 0; *job->def->addresses && i < job->nr_copies; i++)
			if ((job->id != except.job || i != except.index) &&
			    job_names_have(job->copies[i].addresses, text))
				return job;
	return NULL;
}

/* ---- rules ---- */

bool config_copy_is_held(const struct config_copy *copy, uint32_t node)
{
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++)
		if (node ? copy->holders[i] == node : copy->holders[i] != 0)
			return true;
	return false;
}

bool config_copy_is_wanted(const struct config_job *job, uint32_t index)
{
	return job->wish == JOB_WISH_RUN && index < job->def->count;
}

bool config_job_allows(const struct config_job *job, uint32_t node)
{
	const struct wire_u32s *nodes = &job->def->nodes;

	for (uint32_t i = 0; i < nodes->n; i++)
		if (nodes->v[i] == node)
			return true;
	return !nodes->n;
}

bool config_jobs_are_apart(const struct config_job *a, const struct config_job *b)
{
	/* Without addresses of their own, two copies would need the same ports. */
	if (a->id == b->id && !*a->def->addresses)
		return true;
	return a->owner == b->owner &&
	       ((*a->def->apart && job_names_have(a->def->apart, b->name)) ||
		(*b->def->apart && job_names_have(b->def->apart, a->name)));
}

const struct config_job *config_copy_rival(const struct config *c, const struct config_job *job,
					   uint32_t index, uint32_t node)
{
	for (const struct config_job *other = c->jobs; other < c->jobs + c->nr_jobs; other++) {
		if (!config_jobs_are_apart(job, other))
			continue;
		for (uint32_t i = 0; i < other->nr_copies; i++)
			if ((other != job || i != index) &&
			    config_copy_is_held(&other->copies[i], node))
				return other;
	}
	return NULL;
}

bool config_copy_may_join(const struct config *c, struct copy_id id, uint32_t node)
{
	const struct config_job *job = config_job_by_id(c, id.job);
	const struct config_copy *copy = config_copy_by_id(c, id);
	bool has_room = false;

	if (!copy || copy->run != id.run || !config_copy_is_active(copy))
		return false;
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++)
		has_room |= !copy->holders[i] || copy->holders[i] == node;
	return has_room && config_job_allows(job, node) &&
	       !config_copy_rival(c, job, id.index, node);
}

/* ---- life ---- */

static void job_free(struct config_job *job)
{
	definition_unref(job->def);
	free(job->copies);
}

void config_jobs_free(struct config *c)
{
	for (size_t i = 0; i < c->nr_jobs; i++)
		job_free(&c->jobs[i]);
	free(c->jobs);
}

int config_jobs_copy(struct config *to, const struct config *from)
{
	to->nr_jobs = 0;
	to->jobs = from->nr_jobs ? calloc(from->nr_jobs, sizeof(*to->jobs)) : NULL;
	for (; to->jobs && to->nr_jobs < from->nr_jobs; to->nr_jobs++) {
		struct config_job job = from->jobs[to->nr_jobs];
		struct config_copy *copies = calloc(job.nr_copies, sizeof(*copies));

		if (!copies)
			break;
		job.copies = memcpy(copies, job.copies, job.nr_copies * sizeof(*copies));
		__atomic_add_fetch(&shared_of(job.def)->refs, 1, __ATOMIC_RELAXED);
		to->jobs[to->nr_jobs] = job;
	}
	return to->nr_jobs == from->nr_jobs ? 0 : -ENOMEM;
}

void config_copy_release(struct config_copy *copy, uint32_t node, uint64_t date)
{
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++)
		if (copy->holders[i] == node)
			copy->holders[i] = 0;
	if (config_copy_is_active(copy) && !config_copy_is_held(copy, 0)) {
		copy->state = COPY_LOST;
		copy->since = date;
		copy->cause = COPY_CAUSE_OTHER;
		memset(copy->reason, 0, sizeof(copy->reason));
	}
}

/* Returns whether any copy has a holder. */
static bool count_holders(struct config *c, struct config_job *job)
{
	bool is_held = false;

	for (struct config_copy *copy = job->copies; copy < job->copies + job->nr_copies; copy++) {
		for (size_t i = 0; i < COPY_HOLDERS_MAX; i++) {
			const uint32_t id = copy->holders[i];
			struct config_node *n = id ? BY_ID_FIND(c->nodes, c->nr_nodes, id) : NULL;

			if (n)
				n->nr_copies++;
			else if (id)
				config_copy_release(copy, id, 0);
			is_held |= n != NULL;
		}
	}
	return is_held;
}

void config_jobs_prune(struct config *c)
{
	size_t nr_kept = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		c->nodes[i].nr_copies = 0;
	for (struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++) {
		const bool is_held = count_holders(c, job);

		while (job->nr_copies > job->def->count &&
		       !config_copy_is_held(&job->copies[job->nr_copies - 1], 0))
			job->nr_copies--;
		if (job->wish == JOB_WISH_REMOVE && !is_held)
			job_free(job);
		else
			c->jobs[nr_kept++] = *job;
	}
	c->nr_jobs = nr_kept;
}

/* ---- bytes ---- */

#define COPY_NUMBERS(F) \
	F(u32, run) \
	F(u32, generation) \
	F(u8, state) \
	F(u8, cause) \
	F(u8, is_failing) \
	F(u32, node) \
	F(u32, cpid) \
	F(u32, lost_with) \
	F(u32, failures) \
	F(u32, restarts) \
	F(u64, since) \
	F(u64, occurrence)

static void put_copy(struct wire_writer *w, const struct config_copy *copy)
{
#define PUT(type, field) wire_put_##type(w, &copy->field);
	COPY_NUMBERS(PUT)
#undef PUT
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++)
		wire_put_u32(w, &copy->holders[i]);
	wire_put_str(w, &(const char *){ copy->addresses });
	wire_put_str(w, &(const char *){ copy->reason });
}

static int get_copy(struct wire_reader *r, struct config_copy *copy)
{
	int e = 0;

#define GET(type, field) e = e ?: wire_get_##type(r, &copy->field);
	COPY_NUMBERS(GET)
#undef GET
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++)
		e = e ?: wire_get_u32(r, &copy->holders[i]);
	e = e ?: get_long_text(r, copy->addresses, sizeof(copy->addresses));
	e = e ?: get_long_text(r, copy->reason, sizeof(copy->reason));
	return e || copy->state > COPY_LOST ? -EBADMSG : 0;
}

void config_jobs_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u32(w, &c->last_job_id);
	for (size_t i = 0; i < c->nr_nodes; i++) {
		wire_put_u32(w, &c->nodes[i].nr_evictions);
		wire_put_u64(w, &c->nodes[i].job_stamp);
	}
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_jobs });
	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++) {
		const struct wire_blob def = job_definition_bytes(job->def);

		wire_put_u32(w, &job->id);
		wire_put_u32(w, &job->owner);
		wire_put_str(w, &(const char *){ job->name });
		wire_put_u64(w, &job->revision);
		wire_put_u32(w, &job->generation);
		wire_put_u8(w, &job->wish);
		wire_put_blob(w, &def);
		wire_put_u32(w, &(uint32_t){ (uint32_t)job->nr_copies });
		for (size_t i = 0; i < job->nr_copies; i++)
			put_copy(w, &job->copies[i]);
	}
}

static int get_job(struct wire_reader *r, struct config_job *job)
{
	struct wire_blob def;
	uint32_t nr;
	int e;

	if (wire_get_u32(r, &job->id) || wire_get_u32(r, &job->owner) ||
	    get_long_text(r, job->name, sizeof(job->name)) || wire_get_u64(r, &job->revision) ||
	    wire_get_u32(r, &job->generation) || wire_get_u8(r, &job->wish) ||
	    wire_get_blob(r, &def) || wire_get_u32(r, &nr))
		return -EBADMSG;
	e = job_definition_set(&job->def, &def);
	if (e)
		return e == -EINVAL ? -EBADMSG : e;
	if (job->wish > JOB_WISH_REMOVE || nr < job->def->count || nr > CONFIG_JOB_COPIES_MAX)
		return -EBADMSG;
	job->copies = calloc(nr, sizeof(*job->copies));
	if (!job->copies)
		return -ENOMEM;
	while (!e && job->nr_copies < nr)
		e = get_copy(r, &job->copies[job->nr_copies++]);
	return e;
}

int config_jobs_get(struct wire_reader *r, struct config *c)
{
	uint32_t nr;
	int e = 0;

	if (r->p == r->end)
		return 0;
	if (c->level < CONFIG_JOB_LEVEL || wire_get_u32(r, &c->last_job_id))
		return -EBADMSG;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (wire_get_u32(r, &c->nodes[i].nr_evictions) ||
		    wire_get_u64(r, &c->nodes[i].job_stamp))
			return -EBADMSG;
	if (wire_get_u32(r, &nr) || nr > CONFIG_JOB_COPIES_MAX)
		return -EBADMSG;
	c->nr_jobs = 0;
	c->jobs = nr ? calloc(nr, sizeof(*c->jobs)) : NULL;
	if (nr && !c->jobs)
		return -ENOMEM;
	for (uint32_t last_id = 0; !e && c->nr_jobs < nr;) {
		struct config_job *job = &c->jobs[c->nr_jobs++];

		e = get_job(r, job) ?: job->id > last_id ? 0 : -EBADMSG;
		last_id = job->id;
	}
	if (!e && !c->last_job_id && (nr || r->p == r->end))
		e = -EBADMSG;
	if (!e)
		config_jobs_prune(c);
	return e;
}
