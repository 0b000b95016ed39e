/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files about balancing in a process's directory of /cluster/proc (files.h). */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "cluster/local/process.h"
#include "common/proc.h"
#include "migrate/balance/balancer.h"
#include "migrate/balance/file_reply.h"
#include "migrate/balance/files.h"
#include "migrate/balance/mignodes.h"
#include "migrate/balance/mobility_transfer.h"
#include "migrate/move/source_state.h"
#include "migrate/process/mobility.h"
#include "migrate/guest/pins.h"
#include "migrate/process/rights.h"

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

static bool has_roots_pin(pid_t pid)
{
	struct proc_stat st;

	return !proc_stat_read(pid, &st) &&
	       pins_have(&(struct tree_proc){ .pid = pid, .start = st.start_ticks });
}

static int read_file(struct service *svc, const char *name, pid_t pid, const struct guest *g,
		     struct wire_writer *out)
{
	const struct mobility m = mobility_of(pid);

	if (!strcmp(name, "balance"))
		return text_printf(out, "%d\n", m.balance == MOBILITY_BALANCED);
	if (!strcmp(name, "lock"))
		return text_printf(out, "%d\n", m.is_locked || has_roots_pin(pid));
	if (!strcmp(name, "mignodes"))
		return put_mignodes(svc, m.list, out);
	return strcmp(name, "mighist") ? -EOPNOTSUPP : mobility_put_history(g, out);
}

/* ---- writing ---- */

enum { PASSES_MAX = 8, PASS_ON_MS = 8000 };

struct change {
	struct rpc_req *rq;
	const struct msg_balance_file_req *req;
	uint64_t list;
	size_t pending;
	int error;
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
		if (!s->p.dry && s->p.kind == SOURCE_MOVE && !s->error &&
		    source_verdict(s->state) != MOVE_COMMIT &&
		    (tree_has(t, s->p.root) || tree_has(&s->tree, t->procs[0].pid)))
			return true;
	}
	return false;
}

/* Records or removes root's pins, or refuses a user who would undo one. */
static int change_pins(struct change *c, const struct tree *t)
{
	const bool is_on = *c->req->text == '1';
	int r = 0;

	if (strcmp(c->req->file, "lock") != 0)
		return 0;
	for (const struct tree_proc *p = t->procs; !r && p < t->procs + t->nr; p++) {
		if (!c->req->uid) {
			r = pins_set(p, is_on && rights_owner(p->pid));
		} else if (!is_on && pins_have(p)) {
			snprintf(c->reason, sizeof(c->reason),
				 "root has pinned process %d, so only root can write 0", p->nspid);
			r = -EPERM;
		}
	}
	return r;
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
			snprintf(c->reason, sizeof(c->reason), "process %d: %s", t->procs[i].nspid,
				 mobility_explain(r));
			return r;
		}
		nr++;
	}
	return nr;
}

/* A further pass finds the children that were forked during the one before. */
static int change_tree(struct service *svc, struct change *c, pid_t root, struct tree *t)
{
	int r = process_may_signal("/proc", root, c->req->uid);

	if (!r && !strcmp(c->req->file, "mignodes"))
		r = prepare_list(svc, c);
	if (r)
		return r;
	r = 1;
	for (int pass = 0; pass < PASSES_MAX && r > 0; pass++)
		r = tree_read(t, root)	      ?:
			    is_moving(svc, t) ? -EBUSY :
		    change_pins(c, t)	      ?:
						change_processes(c, t);
	if (!c->req->uid)
		pins_sweep();
	balancer_wake(svc);
	return r < 0 ? r : 0;
}

static void unpend(struct change *c)
{
	if (--c->pending)
		return;
	file_reply_status(c->rq, c->error, c->reason);
	free(c);
}

static void descendant_changed(void *ctx, int status, const void *msg)
{
	const struct msg_balance_file_rep *rep = msg;
	struct change *c = ctx;

	if (!status && rep->error)
		status = wire_status_to_errno((uint16_t)rep->error);
	if (status && status != -ESRCH && status != -EPERM) {
		c->error = status == -ENOSYS ? -EOPNOTSUPP : status;
		snprintf(c->reason, sizeof(c->reason),
			 "a descendant on another node keeps its old setting (%s); try again",
			 wire_error_text(status));
	}
	unpend(c);
}

/* A stub has the cluster pid of the descendant that it stands for. This node routes the request. */
static void pass_on(struct service *svc, struct change *c, const struct guest *g,
		    const struct tree *t)
{
	struct msg_balance_file_req req = *c->req;

	req.hops = 0;
	for (size_t i = 1; i < t->nr; i++) {
		if (!tree_is_stub(t->procs[i].pid))
			continue;
		req.cpid = guest_cpid(svc, g, t->procs[i].nspid, t->procs[i].pid);
		c->pending++;
		service_call(svc, svc->conf.node_id, MSG_balance_file, &req, PASS_ON_MS,
			     descendant_changed, c);
	}
}

static void write_file(struct service *svc, struct rpc_req *rq,
		       const struct msg_balance_file_req *req, pid_t pid, const struct guest *g)
{
	struct change *c = malloc(sizeof(*c));
	_cleanup_tree_ struct tree t = { 0 };

	if (!c) {
		file_reply_status(rq, -ENOMEM, "");
		return;
	}
	*c = (struct change){ .rq = rq, .req = req, .pending = 1 };
	c->error = change_tree(svc, c, pid, &t);
	/* Any program can be named cfs-stub. The stubs below a real one have moved with it. */
	if (!c->error && !tree_is_stub(pid))
		pass_on(svc, c, g, &t);
	unpend(c);
}

void balance_process_file(struct service *svc, struct rpc_req *rq,
			  const struct msg_balance_file_req *req, pid_t pid, const struct guest *g)
{
	struct wire_writer out = { 0 };

	if (req->is_write) {
		write_file(svc, rq, req, pid, g);
		return;
	}
	out.err = read_file(svc, req->file, pid, g, &out);
	file_reply(rq, &out);
}
