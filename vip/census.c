/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/census.h"

#include <fcntl.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/net/inet_diag.h"
#include "common/net/netns.h"
#include "common/proc.h"

enum {
	LISTENERS_MS = 200,
	COUNT_MS = 1000,
	COUNT_PAUSE_FACTOR = 50, /* counting takes at most 2 % of a processor */
	IDLE_MS = 1000,
};

/* The sockets of each server, in a list of its own so that another thread can fill it. */
struct tally {
	uv_work_t work;
	struct census *census;
	uint64_t took_ms;
	int status;
	size_t nr;
	struct tally_row {
		uint32_t service;
		struct inet_key socket;
		uint32_t nr_sockets;
		bool has_stranger;
		uint32_t listener;
	} rows[];
};

void census_init(struct census *c, uv_loop_t *loop)
{
	*c = (struct census){ .loop = loop, .idle_tenths = 10, .idle = 1 };
}

/* NULL: no memory. */
static struct tally *tally_new(struct census *c)
{
	struct tally *t = calloc(1, sizeof(*t) + c->nr_servers * sizeof(t->rows[0]));

	if (!t)
		return NULL;
	t->census = c;
	for (; t->nr < c->nr_servers; t->nr++)
		t->rows[t->nr] = (struct tally_row){ c->servers[t->nr].service,
						     c->servers[t->nr].server->socket };
	return t;
}

static bool is_at(const struct tally_row *row, const struct inet_entry *entry)
{
	return row->socket.local.port == entry->key.local.port &&
	       inet_key_covers(&entry->key, &row->socket);
}

static void count_socket(void *ctx, const struct inet_entry *entry)
{
	struct tally *t = ctx;

	for (struct tally_row *row = t->rows; row < t->rows + t->nr; row++)
		row->nr_sockets += is_at(row, entry);
}

static void count_listener(void *ctx, const struct inet_entry *entry)
{
	struct tally *t = ctx;

	for (struct tally_row *row = t->rows; row < t->rows + t->nr; row++) {
		const struct config *c = t->census->servers[row - t->rows].server->node->config;

		if (!is_at(row, entry) || row->has_stranger)
			continue;
		row->nr_sockets++;
		row->listener = entry->uid;
		row->has_stranger = !config_service_admits(c, config_service_by_id(c, row->service),
							   entry->uid);
	}
}

static bool has_protocol(const struct tally *t, uint8_t protocol)
{
	for (size_t i = 0; i < t->nr; i++)
		if (t->rows[i].socket.protocol == protocol && t->rows[i].socket.local.port)
			return true;
	return false;
}

static void find_listeners(struct census *c, int diag)
{
	_cleanup_free_ struct tally *t = tally_new(c);

	if (!t || (has_protocol(t, IPPROTO_TCP) &&
		   inet_diag_each(diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), count_listener, t)))
		return;
	/* The kernel calls a UDP socket that is not connected closed. */
	if (has_protocol(t, IPPROTO_UDP) &&
	    inet_diag_each(diag, IPPROTO_UDP, INET_STATE(TCP_CLOSE), count_listener, t))
		return;
	for (size_t i = 0; i < t->nr; i++) {
		struct server *s = c->servers[i].server;
		const struct tally_row *row = &t->rows[i];
		const struct config_service *service = config_service_by_id(s->node->config,
									    row->service);
		/* A server goes on when the cluster's level is raised, until the service has its
		 * user. */
		const bool goes_on = s->listens && service->user.kind == SERVICE_USER_FIRST;

		s->listens = row->nr_sockets && (!row->has_stranger || goes_on);
		s->has_stranger = row->has_stranger;
		s->listener = row->listener;
		s->was_looked_at = row->socket.local.port != 0;
	}
}

/* ---- connections: on a worker, because there may be very many ---- */

static void count(uv_work_t *work)
{
	struct tally *t = work->data;
	_cleanup_close_ int diag = inet_diag_open(NETNS_HERE);
	uint64_t began_ms = monotonic_ms();

	if (has_protocol(t, IPPROTO_TCP))
		t->status = inet_diag_each(diag, IPPROTO_TCP,
					   INET_STATE(TCP_ESTABLISHED) | INET_STATE(TCP_CLOSE_WAIT),
					   count_socket, t);
	t->took_ms = monotonic_ms() - began_ms;
}

static void on_counted(uv_work_t *work, int status)
{
	_cleanup_free_ struct tally *t = work->data;
	struct census *c = t->census;

	for (size_t i = 0; !status && !t->status && i < t->nr; i++) {
		struct census_server *s = BY_ID_FIND(c->servers, c->nr_servers, t->rows[i].service);

		if (s)
			s->server->connections = t->rows[i].nr_sockets;
	}
	c->is_counting = false;
	c->count_ms = monotonic_ms() + MAX(COUNT_MS, COUNT_PAUSE_FACTOR * t->took_ms);
}

static void start_counting(struct census *c)
{
	struct tally *t = tally_new(c);

	if (!t)
		return;
	t->work.data = t;
	c->is_counting = !uv_queue_work(c->loop, &t->work, count, on_counted);
	if (!c->is_counting)
		free(t);
}

/* ---- idle time ---- */

void census_note_ticks(struct census *c, struct text line)
{
	enum { IDLE_FIELD = 3, WAIT_FIELD = 4, FIELDS = 8 }; /* the later ones repeat these */
	uint64_t ticks = 0, idle = 0, value;
	struct text word;

	text_word(&line, &word);
	for (int i = 0; i < FIELDS && text_word(&line, &word) && text_u64(word, &value); i++) {
		ticks += value;
		idle += i == IDLE_FIELD || i == WAIT_FIELD ? value : 0;
	}
	/* An average over about five seconds, and no step for less than a tenth. */
	if (c->ticks && ticks > c->ticks && idle >= c->idle_ticks)
		c->idle += ((double)(idle - c->idle_ticks) / (double)(ticks - c->ticks) - c->idle) /
			   5;
	if (fabs(10 * c->idle - c->idle_tenths) > 0.9)
		c->idle_tenths = (uint8_t)MAX(1, lround(10 * c->idle));
	c->ticks = ticks;
	c->idle_ticks = idle;
}

static void measure_idle(struct census *c)
{
	_cleanup_free_ char *stat = NULL;
	const char *text = proc_load(AT_FDCWD, "/proc/stat", &stat) ? "" : stat;

	census_note_ticks(c, text_of(text, strcspn(text, "\n")));
}

void census_step(struct census *c, int diag, uint64_t now_ms)
{
	if (now_ms >= c->listeners_ms) {
		find_listeners(c, diag);
		c->listeners_ms = now_ms + LISTENERS_MS;
	}
	if (now_ms >= c->count_ms && !c->is_counting && c->nr_servers)
		start_counting(c);
	if (now_ms >= c->idle_ms) {
		measure_idle(c);
		c->idle_ms = now_ms + IDLE_MS;
	}
}
