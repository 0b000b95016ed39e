/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/restart.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#define ID_PAIRED "-paired"

void restart_id_format(uint64_t key, uint32_t count, bool is_paired, char ret_id[JOB_ID_MAX])
{
	snprintf(ret_id, JOB_ID_MAX, JOB_ID_RESTARTS "%016" PRIx64 "-%u%s", key, count,
		 is_paired ? ID_PAIRED : "");
}

bool restart_id_is_paired(const char *id)
{
	return restart_id_key(id) && strstr(id, ID_PAIRED);
}

uint64_t restart_id_key(const char *id)
{
	const size_t len = strlen(JOB_ID_RESTARTS);

	return strncmp(id, JOB_ID_RESTARTS, len) != 0 ? 0 : strtoull(id + len, NULL, 16);
}

static bool mask_has(uint64_t mask, int signo)
{
	return signo >= 1 && signo <= 64 && mask >> (signo - 1) & 1;
}

void restart_note_signal(struct restart_policy *p, int signo, uint64_t now)
{
	if (!mask_has(~p->ignored, signo))
		return;
	p->passed |= 1ull << (signo - 1);
	/* Many servers reload on SIGHUP, and must still be restarted days later. */
	if (signo == SIGHUP)
		p->hangup_until = now + RESTART_HANGUP_MS;
	else if (signo == SIGINT || signo == SIGQUIT || signo == SIGTERM || signo == SIGKILL)
		p->stop_signal = signo;
}

int restart_stop_signal(const struct restart_policy *p, uint64_t now)
{
	return p->stop_signal ? p->stop_signal : now < p->hangup_until ? SIGHUP : 0;
}

bool restart_is_failure(const struct restart_policy *p, int status, uint64_t now)
{
	/* Shells and Java turn a signal into an exit status. */
	const int signo = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;

	if (!status || restart_stop_signal(p, now) || mask_has(p->passed, signo))
		return false;
	return signo != SIGHUP && signo != SIGINT && signo != SIGTERM && signo != SIGPIPE;
}

uint32_t restart_delay_ms(uint32_t failures)
{
	uint32_t delay_ms = RESTART_DELAY_MIN_MS;

	for (uint32_t i = 1; i < failures && delay_ms < RESTART_DELAY_MAX_MS; i++)
		delay_ms *= 2;
	return MIN(delay_ms, RESTART_DELAY_MAX_MS);
}

uint32_t restart_count(struct restart_policy *p, uint64_t ran_ms)
{
	p->count++;
	p->passed = 0;
	p->failures = ran_ms >= RESTART_DELAY_MAX_MS ? 1 : p->failures + 1;
	return restart_delay_ms(p->failures);
}

uint32_t restart_next_node(const struct config *c, uint32_t after, uint32_t excluded)
{
	uint32_t first = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->state != NODE_UP || n->use == NODE_DRAINED || n->id == excluded)
			continue;
		if (n->id > after)
			return n->id;
		first = first ? first : n->id;
	}
	return first;
}

void standby_view_answered(struct standby_view *v, uint64_t asked_at, uint64_t now)
{
	v->heard_at = now;
	v->safe_at = MAX(v->safe_at, asked_at);
}

void standby_view_had_quorum(struct standby_view *v, uint64_t at)
{
	if (!standby_view_is_in_doubt(v, at))
		v->safe_at = MAX(v->safe_at, at);
}

bool standby_view_is_in_doubt(const struct standby_view *v, uint64_t now)
{
	return v->is_armed && now > v->safe_at + STANDBY_DOUBT_MS;
}

bool standby_view_has_expired(const struct standby_view *v, uint64_t now)
{
	return v->is_armed && !standby_view_is_in_doubt(v, now) &&
	       now > v->heard_at + STANDBY_EXPIRY_MS + RESTART_MARGIN_MS;
}

enum standby_verdict standby_watch_judge(const struct standby_watch *w, uint64_t now)
{
	if (now > w->stamp + STANDBY_EXPIRY_MS)
		return STANDBY_DROP;
	if (!w->is_armed || now < w->stamp + STANDBY_TAKEOVER_MS)
		return STANDBY_WAIT;
	if (w->has_ended || now >= w->up_at + STANDBY_DOWN_MS)
		return STANDBY_TAKE_OVER;
	return STANDBY_ASK_NODE;
}
