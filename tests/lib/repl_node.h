/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One node's replication core, told what happens; its members are always A, B and C. */
#ifndef CFS_TESTS_LIB_REPL_NODE_H
#define CFS_TESTS_LIB_REPL_NODE_H

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "cfsd/core/repl.h"

enum { A = 1, B = 2, C = 3 };

struct node {
	struct repl *r;
	struct repl_log *log;
	struct repl_actions out;
	uint64_t now;
};

static inline struct wire_logpos at(uint64_t epoch, uint64_t lsn)
{
	return (struct wire_logpos){ .epoch = epoch, .lsn = lsn };
}

static inline struct node *node_at(uint32_t self, struct wire_logpos pos, uint32_t flags)
{
	struct repl_conf conf = { .self = self, .ack_ms = 500, .slow_ms = 5000, .attach_ms = 700, .retry_ms = 50, .fresh_ms = 100,
				  .bulk_slow_ms = 12000, .join_lag = 2 };
	struct node *n = calloc(1, sizeof(*n));

	cr_assert_eq(repl_log_new(8, 1 << 20, &n->log), 0);
	repl_log_reset(n->log, pos);
	cr_assert_eq(repl_new(&conf, n->log, flags, &n->r), 0);
	n->now = 1000;
	return n;
}

static inline void node_end(struct node *n)
{
	repl_free(n->r);
	repl_log_free(n->log);
	free(n);
}

static inline void step(struct node *n, struct repl_event ev)
{
	ev.now_ms = n->now;
	repl_step(n->r, &ev, &n->out);
}

/* The in-sync set is a string of node numbers: "123". */
static inline void config(struct node *n, uint64_t epoch, uint32_t server, const char *in_sync)
{
	struct config_fs fs = { .id = 1, .epoch = epoch, .server = server, .members = { A, B, C }, .nr_members = 3 };

	for (; *in_sync; in_sync++)
		fs.in_sync[fs.nr_in_sync++] = (uint32_t)(*in_sync - '0');
	step(n, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = &fs });
}

static inline const struct repl_action *find(const struct node *n, enum repl_action_type type, uint32_t to)
{
	for (size_t i = 0; i < n->out.n; i++)
		if (n->out.v[i].type == type && (!to || n->out.v[i].node == to))
			return &n->out.v[i];
	return NULL;
}

static inline void lease(struct node *n, bool valid)
{
	step(n, (struct repl_event){ .type = REPL_EV_LEASE, .valid = valid });
}

static inline void tick(struct node *n, uint64_t ms)
{
	n->now += ms;
	step(n, (struct repl_event){ .type = REPL_EV_TICK });
}

static inline void append(struct node *n, uint64_t epoch)
{
	struct wire_logpos last = repl_log_last(n->log);
	struct record rec = { .prev = last, .pos = at(epoch, last.lsn + 1), .batch = "b", .batch_len = 1 };

	cr_assert_eq(repl_log_append(n->log, &rec), 0);
}

/* A change at the server. */
static inline void made(struct node *n)
{
	append(n, repl_epoch(n->r));
	step(n, (struct repl_event){ .type = REPL_EV_MADE, .pos = repl_log_last(n->log) });
}

static inline void attach(struct node *n, uint32_t from, struct wire_logpos pos, uint32_t flags)
{
	step(n, (struct repl_event){
			.type = REPL_EV_ATTACH, .node = from, .epoch = repl_epoch(n->r), .pos = pos, .flags = flags });
}

static inline void ack(struct node *n, uint32_t from, uint64_t lsn)
{
	const struct record *rec = repl_log_get(n->log, lsn);

	step(n, (struct repl_event){
			.type = REPL_EV_ACK, .node = from, .pos = rec ? rec->pos : at(repl_epoch(n->r), lsn) });
}

static inline void lost(struct node *n, uint32_t who)
{
	step(n, (struct repl_event){ .type = REPL_EV_LOST, .node = who });
}

/* NODE was asked to make its copy durable, and has (or not). */
static inline void synced(struct node *n, uint32_t who, int status)
{
	cr_assert(find(n, REPL_ACT_SYNC, who));
	step(n, (struct repl_event){ .type = REPL_EV_SYNCED, .node = who, .status = status });
}

static inline uint64_t committed_by(const struct node *n)
{
	const struct repl_action *a = find(n, REPL_ACT_COMMIT, 0);

	return a ? a->pos.lsn : 0;
}

static inline bool changes_to(const struct node *n, uint64_t expected, const char *in_sync)
{
	const struct repl_action *a = find(n, REPL_ACT_CHANGE, 0);
	char set[CONFIG_MEMBERS_MAX + 1] = "";

	if (!a)
		return false;
	for (size_t i = 0; i < a->nr_in_sync; i++)
		set[i] = (char)('0' + a->in_sync[i]);
	return a->epoch == expected && !strcmp(set, in_sync);
}

/* A serves (A, B in sync) with B attached, both at (1,10). */
static inline struct node *server_ab(void)
{
	struct node *n = node_at(A, at(1, 10), 0);

	config(n, 2, A, "12");
	lease(n, true);
	attach(n, B, at(1, 10), 0);
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	return n;
}

#endif
