/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <stdio.h>
#include <utlist.h>

#include "cluster/local/process.h"
#include "migrate/balance/balancer.h"
#include "migrate/balance/file_reply.h"
#include "migrate/balance/files.h"
#include "migrate/balance/mignodes.h"
#include "migrate/balance/mobility_transfer.h"
#include "migrate/move/source_internal.h"
#include "migrate/process/mobility.h"

/* ---- reading ---- */

static int put_mignodes(struct service *svc, uint64_t id, struct wire_writer *out)
{
	struct mignodes list;

	if (mignodes_load(svc->conf.run_dir, id, &list))
		return -ENODATA;
	for (size_t i = 0; i < list.nr; i++) {
		const struct config_node *n = service_node(svc, list.ids[i]);

		if (n)
			text_printf(out, "%s%s", out->len ? "," : "", n->name);
	}
	return text_printf(out, "%s\n", !list.nr ? "all" : out->len ? "" : "none");
}

static int read_file(struct service *svc, const char *name, pid_t pid, const struct guest *g,
		     struct wire_writer *out)
{
	const struct mobility m = mobility_of(pid);

	if (!strcmp(name, "balance"))
		return text_printf(out, "%d\n", m.balance == MOBILITY_BALANCED);
	if (!strcmp(name, "lock"))
		return text_printf(out, "%d\n", m.is_locked);
	if (!strcmp(name, "mignodes"))
		return put_mignodes(svc, m.list, out);
	return strcmp(name, "mighist") ? -EOPNOTSUPP : mobility_put_history(g, out);
}

/* ---- writing ---- */

enum { PASSES_MAX = 8 };

struct change {
	const struct msg_balance_file_req *req;
	uint64_t list;
	char reason[REASON_MAX];
};

static int prepare_list(struct service *svc, struct change *c)
{
	struct mignodes list;
	int r = mignodes_parse(svc->config, c->req->text, &list, c->reason) ?:
			mignodes_store(svc->conf.run_dir, &list, c->req->uid, &c->list);

	if (r == -EDQUOT)
		snprintf(c->reason, sizeof(c->reason),
			 "a user can have %d different lists on a node; use one of them, or end a "
			 "process and wait two minutes",
			 MIGNODES_PER_USER);
	return r;
}

static struct mobility changed(const struct change *c, struct mobility m)
{
	const bool is_on = *c->req->text == '1';

	if (!strcmp(c->req->file, "balance"))
		m.balance = is_on ? MOBILITY_BALANCED : MOBILITY_UNBALANCED;
	else if (!strcmp(c->req->file, "lock"))
		m.is_locked = is_on;
	else if (!strcmp(c->req->file, "mignodes"))
		m.list = c->list;
	return m;
}

/* CRIU may have read the old settings already. */
static bool is_moving(const struct service *svc, const struct tree *t)
{
	const struct source *s;

	LL_FOREACH(svc->sources, s) {
		if (!s->p.dry && !s->p.save && !s->error &&
		    source_verdict(s->state) != MOVE_COMMIT &&
		    (tree_has(t, s->p.root) || tree_has(&s->tree, t->procs[0].pid)))
			return true;
	}
	return false;
}

/* Returns how many processes it changed, or -errno. Those of other users keep their settings. */
static int change_processes(struct change *c, const struct tree *t)
{
	int nr = 0;

	for (size_t i = 0; i < t->nr; i++) {
		const pid_t pid = t->procs[i].pid;
		const struct mobility old = mobility_of(pid), wanted = changed(c, old);
		int r;

		if (t->procs[i].state == 'Z' || mobility_encode(old) == mobility_encode(wanted) ||
		    process_may_signal("/proc", pid, c->req->uid))
			continue;
		r = mobility_set(pid, wanted);
		if (r && r != -ESRCH) {
			snprintf(c->reason, sizeof(c->reason), "process %d: %s", pid,
				 mobility_explain(r));
			return r;
		}
		nr++;
	}
	return nr;
}

/* A further pass finds the children that were forked during the one before. */
static int write_file(struct service *svc, struct change *c, pid_t root)
{
	struct tree t;
	int r = process_may_signal("/proc", root, c->req->uid);

	if (!r && !strcmp(c->req->file, "mignodes"))
		r = prepare_list(svc, c);
	if (r)
		return r;
	tree_init(&t);
	r = 1;
	for (int pass = 0; pass < PASSES_MAX && r > 0; pass++)
		r = tree_read(&t, root) ?: is_moving(svc, &t) ? -EBUSY : change_processes(c, &t);
	tree_release(&t);
	balancer_wake(svc);
	return r < 0 ? r : 0;
}

void balance_process_file(struct service *svc, struct rpc_req *rq,
			  const struct msg_balance_file_req *req, pid_t pid, const struct guest *g)
{
	struct change c = { .req = req };
	struct wire_writer out = { 0 };

	out.err = req->is_write ? write_file(svc, &c, pid) :
				  read_file(svc, req->file, pid, g, &out);
	if (*c.reason)
		file_refuse(rq, out.err, c.reason);
	else
		file_reply(rq, &out);
}
