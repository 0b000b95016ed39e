/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/pair.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/config/config_balance.h"
#include "common/boot.h"
#include "common/cleanup.h"
#include "migrate/deputy/restart.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/move/source_state.h"
#include "migrate/pair/notice.h"
#include "migrate/pair/sweep.h"
#include "migrate/pair/term.h"
#include "migrate/move/written.h"
#include "wire/text.h"

enum {
	DELAY_MIN_MS = 250, /* between terms that fail */
	DELAY_MAX_MS = 30000,
	STABLE_MS = 10000, /* a term that has protected the job for this long has not failed */
	CANDIDATES_MAX = 8, /* the nodes that are tried before a wish is refused */
};

#define LATE_WARNING \
	"CFS does not know which files outside /cluster the job wrote before it was paired, and " \
	"the standby lacks them: if the job needs such files, start it with cfs run --pair"

struct pair {
	struct term_conf conf; /* of the current or the last term */
	struct term *term;
	struct pair_wish wish;
	uint32_t earlier_epoch_ms; /* holds again if the wish is refused */
	uint32_t first_tried;
	uint32_t first_unfit; /* the first of the nodes that have failed in a row to become the
				 standby */
	unsigned nr_tried;
	uint64_t start_at, delay_ms, protected_at;
	bool is_set_up, ends_on_request, has_warned, is_in_doubt, is_late;
	struct source *move;
	bool holds_move;
	char reason[REASON_MAX]; /* why the last term has ended */
	struct pair *next;
};

static struct pair *find(const struct guest *g)
{
	struct pair *p = NULL;

	if (g)
		LL_SEARCH_SCALAR(g->svc->pairs->list, p, conf.subject.job, g->job.root);
	return p;
}

/* NULL: the job has ended or left. */
static struct guest *guest_of(const struct pair *p)
{
	struct guest *g = guest_by_id(p->conf.svc, p->conf.job);

	if (!g || g->job.root != p->conf.subject.job)
		return NULL;
	return p->is_set_up && tree_has_ended(p->conf.subject.root) ? NULL : g;
}

static void answer(struct pair *p, int error, const char *reason)
{
	if (p->wish.done)
		TAKE_PTR(p->wish.done)(p->wish.ctx, error, reason);
}

/* cfs-job remembers the pairing for the next cfs-migrated. REASON may be NULL. */
static void tell_job(const struct pair *p, const struct guest *g, const char *reason)
{
	_cleanup_free_ struct job_packet *rq = calloc(1, sizeof(*rq));

	if (!rq)
		return;
	rq->op = JOB_PAIR_SET;
	rq->args.pair.epoch_ms = p->wish.epoch_ms;
	if (reason)
		rq->len[0] = (uint32_t)snprintf((char *)rq->data, sizeof(rq->data),
						"cfs: warning: the job is unprotected for now (see "
						"/cluster/proc/%u/pair): %s\n",
						g->cpid, reason);
	jobctl_call(g->jc, rq, -1, NULL, NULL);
}

static void report(const struct pair *p, const struct guest *g, const char *reason)
{
	const struct job_event e = { reason ? EVENT_PAIR_UNPROTECTED : EVENT_PAIR_PROTECTED,
				     g->job.id,
				     g->cpid,
				     g->job.home,
				     reason ? 0 : g->svc->conf.node_id,
				     p->conf.standby,
				     &p->conf.identity };

	pairs_report(g->svc, &e, reason ?: p->is_late ? LATE_WARNING : NULL);
}

/* ---- terms ---- */

static bool takes_jobs(const struct pair *p, uint32_t node)
{
	const struct config_node *n = config_node_by_id(p->conf.svc->config, node);

	return n && config_node_takes_jobs(n);
}

/* The first witness, or the first node that runs jobs, after the last standby. 0: none. */
static uint32_t next_node(const struct pair *p, bool wants_witness)
{
	const struct service *svc = p->conf.svc;
	const uint32_t self = svc->conf.node_id;
	const uint32_t first = restart_next_node(svc->config, p->conf.standby ?: self, self);
	uint32_t node = first;

	while (node && takes_jobs(p, node) == wants_witness) {
		node = restart_next_node(svc->config, node, self);
		if (node == first)
			return 0;
	}
	return node;
}

/* A witness gets its turn when all nodes that run jobs have failed to become the standby. */
static uint32_t next_candidate(const struct pair *p)
{
	const uint32_t node = next_node(p, false);

	if (p->wish.standby)
		return p->wish.standby;
	if (node && node != p->first_unfit)
		return node;
	return next_node(p, true) ?: node;
}

static void refuse_or_try_next(struct pair *p)
{
	p->first_tried = p->first_tried ?: p->conf.standby;
	if (++p->nr_tried < CANDIDATES_MAX && next_candidate(p) &&
	    next_candidate(p) != p->first_tried)
		return;
	answer(p, -EOPNOTSUPP, p->reason);
	p->wish = (struct pair_wish){ p->earlier_epoch_ms };
}

static void failed(struct pair *p, const struct guest *g, const char *reason)
{
	const uint64_t now = boot_time_ms();

	pair_advise(p->conf.identity.command, reason, p->reason);
	if (p->wish.done) {
		refuse_or_try_next(p);
		return;
	}
	if (p->protected_at && now - p->protected_at >= STABLE_MS)
		p->delay_ms = 0;
	p->start_at = now + p->delay_ms;
	p->delay_ms = MIN(MAX(2 * p->delay_ms, DELAY_MIN_MS), DELAY_MAX_MS);
	if (!p->has_warned) {
		report(p, g, p->reason);
		tell_job(p, g, p->reason);
	}
	p->has_warned = true;
}

static void set_up(struct pair *p, struct guest *g)
{
	p->is_set_up = true;
	p->conf.subject.root = guest_first_process(g);
	p->conf.subject.has_address = guest_has_address(g);
	p->conf.identity = job_identity_read(p->conf.subject.root);
}

static void start_term(struct pair *p, struct guest *g)
{
	set_up(p, g);
	p->protected_at = 0;
	p->conf.epoch_ms = p->wish.epoch_ms;
	p->conf.standby = next_candidate(p);
	/* It must outlive the node of its stub. */
	g->goes_on = true;
	guest_keep(g, g->last_move, 0, NULL, NULL);
	tell_job(p, g, NULL);
	written_watch(g);
	if (!p->conf.standby) {
		p->delay_ms = 0;
		failed(p, g, "no other node is up and not drained: see cfs status");
		return;
	}
	p->term = term_start(&p->conf);
	if (!p->term)
		failed(p, g, "out of memory");
}

static void follow_term(struct pair *p, struct guest *g)
{
	const char *doubt = term_doubt(p->term);

	if (term_figures(p->term).number && p->is_in_doubt != (*doubt != 0)) {
		p->is_in_doubt = *doubt != 0;
		report(p, g, *doubt ? doubt : NULL);
		tell_job(p, g, *doubt ? doubt : NULL);
	}
	/* Without a quorum, the silence of cfs run does not mean that its node has died. */
	if (g->alone_since && term_is_deciding(p->term))
		g->alone_since = uv_now(g->svc->loop);
}

/* May free P. */
static void advance(struct pair *p)
{
	struct guest *g = guest_of(p);

	if (p->holds_move && (!p->term || p->move->error)) {
		p->holds_move = false;
		source_stage_release(p->move);
	}
	if (p->term && g)
		follow_term(p, g);
	if (p->term || p->move)
		return;
	if (g && p->wish.epoch_ms) {
		if (g->running && !g->target && boot_time_ms() >= p->start_at)
			start_term(p, g);
		return;
	}
	if (g)
		tell_job(p, g, NULL);
	answer(p, g ? 0 : -ESRCH, "");
	LL_DELETE(p->conf.svc->pairs->list, p);
	free(p);
}

static void term_protects(void *ctx)
{
	struct pair *p = ctx;
	const struct guest *g = guest_of(p);

	p->protected_at = boot_time_ms();
	p->has_warned = p->is_in_doubt = false;
	p->wish.standby = 0;
	*p->reason = 0;
	if (g)
		report(p, g, NULL);
	answer(p, 0, "");
}

static void term_ended(void *ctx, const char *reason, bool depends_on_standby)
{
	struct pair *p = ctx;
	const struct guest *g = guest_of(p);

	p->term = NULL;
	if (p->protected_at || p->ends_on_request || !depends_on_standby ||
	    !takes_jobs(p, p->conf.standby))
		p->first_unfit = 0;
	else if (!takes_jobs(p, p->first_unfit))
		p->first_unfit = p->conf.standby;
	if (!depends_on_standby && !p->ends_on_request)
		p->nr_tried = CANDIDATES_MAX; /* Another node would not help. */
	if (g && !p->ends_on_request)
		failed(p, g, reason);
	p->ends_on_request = false;
	advance(p);
}

static void end_term(struct pair *p, const char *reason)
{
	p->start_at = p->delay_ms = 0;
	p->ends_on_request = p->term != NULL;
	if (p->term)
		term_leave(p->term, reason);
}

/* ---- requests ---- */

static struct pair *get(const struct guest *g)
{
	struct pair *p = find(g);

	if (p)
		return p;
	p = calloc(1, sizeof(*p));
	if (!p)
		abort(); /* A held job would stay frozen. The next cfs-migrated adopts it. */
	p->conf = (struct term_conf){
		g->svc, .subject = { .job = g->job.root, .cfs_type = g->svc->conf.cfs_type },
		.protects = term_protects, .ended = term_ended, .ctx = p
	};
	memcpy(p->conf.job, g->job.id, sizeof(p->conf.job));
	LL_PREPEND(g->svc->pairs->list, p);
	return p;
}

static bool term_fits(const struct pair *p, const struct pair_wish *wish)
{
	return p->term && !*term_reason(p->term) && wish->epoch_ms == p->conf.epoch_ms &&
	       (!wish->standby || wish->standby == p->conf.standby);
}

static bool is_met(const struct pair *p, const struct pair_wish *wish)
{
	return p ? term_fits(p, wish) && term_figures(p->term).number : !wish->epoch_ms;
}

void pair_set(struct guest *g, const struct pair_wish *wish)
{
	struct pair *p = find(g);

	if (wish->done && is_met(p, wish)) {
		wish->done(wish->ctx, 0, "");
		return;
	}
	if (!p && wish->epoch_ms) {
		written_watch(g);
		get(g)->is_late = wish->is_late;
	}
	p = get(g);
	if (!p->wish.done)
		p->earlier_epoch_ms = p->wish.epoch_ms;
	answer(p, -ECANCELED, "a later write to the file pair has replaced this one");
	p->wish = *wish;
	p->first_tried = p->first_unfit = p->nr_tried = 0;
	if (!term_fits(p, wish))
		end_term(p, "the file pair was written");
	advance(p);
}

uint32_t pair_epoch_ms(const struct guest *g)
{
	const struct pair *p = find(g);

	return p ? p->wish.epoch_ms : 0;
}

bool pair_is_late(const struct guest *g)
{
	const struct pair *p = find(g);

	return p && p->is_late;
}

void pair_describe(const struct guest *g, bool with_reason, struct wire_writer *out)
{
	const struct pair *p = find(g);
	struct epoch_figures last = { 0 };
	const char *reason;

	if (!p || (!p->wish.epoch_ms && !p->term)) {
		text_printf(out, "state off\n");
		return;
	}
	if (p->term)
		last = term_figures(p->term);
	reason = p->term && *term_reason(p->term) ? term_reason(p->term) : p->reason;
	if (last.number)
		reason = term_doubt(p->term);
	else if (!*reason)
		reason = "a standby is being made";
	text_printf(out, "state %s\nepoch_ms %u\n", *reason ? "unprotected" : "protected",
		    p->wish.epoch_ms);
	if (last.number)
		text_printf(out,
			    "standby %s\nepoch %" PRIu64 "\npause_us %" PRIu64 "\nbytes %" PRIu64
			    "\n",
			    service_node_name(g->svc, p->conf.standby), last.number, last.pause_us,
			    last.bytes);
	if (*reason && with_reason)
		text_printf(out, "reason %s\n", reason);
	if (p->is_late)
		text_printf(out, "warning %s\n", LATE_WARNING);
}

void pair_yield_to_move(struct source *s)
{
	struct pair *p = find(s->p.guest);

	if (!p)
		return;
	if (!s->whole) {
		source_fail(s, -EOPNOTSUPP,
			    "a paired job moves only as a whole: move its first process, %u",
			    s->p.guest->cpid);
		return;
	}
	end_term(p, "the job is moving");
	p->move = s;
	p->holds_move = p->term != NULL;
	if (p->holds_move)
		source_stage_hold(s);
}

void pair_move_ended(const struct source *s)
{
	struct pair *p;

	LL_SEARCH_SCALAR(s->svc->pairs->list, p, move, s);
	if (p)
		p->move = NULL;
}

/* ---- the pairs of an earlier cfs-migrated ---- */

static void adopt(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct guest *g = ctx;
	struct pair *p;

	(void)fd;
	g->svc->pairs->nr_unanswered--;
	if (status || (!rep->args.pair.epoch_ms && !rep->args.pair.term))
		return;
	p = get(g);
	set_up(p, g);
	p->wish.epoch_ms = (uint32_t)rep->args.pair.epoch_ms;
	p->conf.standby = (uint32_t)rep->args.pair.standby;
	if (rep->args.pair.term && !(p->term = term_adopt(&p->conf, (uint64_t)rep->args.pair.term)))
		abort();
}

void pairs_adopt(struct service *svc)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g) {
		if (!g->running)
			continue;
		svc->pairs->nr_unanswered++;
		guest_ask(g, JOB_PAIR_GET, NULL, -1, adopt, g);
	}
}

void pairs_tick(struct service *svc)
{
	struct pair *p, *next;

	LL_FOREACH_SAFE(svc->pairs->list, p, next)
		advance(p);
	pair_notices_tick(svc);
	if (pairs_are_known(svc))
		pair_sweep(svc);
}
