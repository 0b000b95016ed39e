/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Two users have limits from the start. Whenever a server is about to decide, the inodes it has are added up: nobody has more
 * than his limit, and who is refused would have. At the end the rows say what the inodes say.
 */
#include "fs/quota.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cfsd/store.h"
#include "fs/recount.h"
#include "tests/sim/check.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

struct usage {
	uint64_t blocks, inodes;
};

static const struct usage limits[QUOTA_USERS] = { { 9, 5 }, { 6, 4 } };
static struct run *run; /* NULL: nobody has limits */
static unsigned nr_wishes; /* not answered */

/* ---- what an administrator does first: all may write, and nobody too much ---- */

struct wish {
	struct client_op op;
	union {
		struct msg_quota_set_req limit;
		struct msg_setattr_req attr;
	} req;
};

static void is_set(struct client_op *op, int status, const void *rep)
{
	(void)rep;
	if (status < 0)
		sim_fail(&run->sim, "a limit cannot be set: %d", status);
	run->quotas_are_set = !--nr_wishes;
	free(op);
}

static void submit(struct machine *m, struct wish *w, enum msg_type type)
{
	w->op = (struct client_op){ .type = type, .req = &w->req, .done = is_set };
	w->op.core.change = true;
	nr_wishes++;
	client_submit(m->mount.top->client, &w->op);
}

static void set_limits(void *arg)
{
	struct machine *m = arg;
	struct wish *root = calloc(1, sizeof(*root));

	root->req.attr = (struct msg_setattr_req){ .ino = FUSE_ROOT_ID, .valid = SETATTR_MODE, .mode = 0777 };
	submit(m, root, MSG_setattr);
	for (uint32_t i = 0; i < QUOTA_USERS; i++) {
		struct wish *w = calloc(1, sizeof(*w));

		w->req.limit.set = QUOTA_SET_HARD | QUOTA_SET_HARD << QUOTA_SET_INODES;
		w->req.limit.quota = (struct wire_quota){ .type = QUOTA_USER,
						    .id = QUOTA_FIRST_USER + i,
						    .path = "",
						    .hard_blocks = limits[i].blocks,
						    .hard_inodes = limits[i].inodes };
		submit(m, w, MSG_quota_set);
	}
}

void quotas_start(struct machine *m)
{
	run = m->run;
	if (!m->number)
		loop_post(&m->loop, 1, set_limits, m);
}

/* ---- what must be true of them ---- */

/* Would what TXN charges bring the user beyond his limit? */
static bool is_too_much(const struct txn *txn, uint32_t user, const struct usage *used)
{
	for (size_t i = 0; i < txn->charges.nr; i++) {
		const struct quota_charge *c = &txn->charges.of[i];

		if (c->type == QUOTA_USER && c->id == QUOTA_FIRST_USER + user &&
		    ((c->blocks > 0 && used->blocks + (uint64_t)c->blocks > limits[user].blocks) ||
		     (c->inodes > 0 && used->inodes + (uint64_t)c->inodes > limits[user].inodes)))
			return true;
	}
	return false;
}

int __real_quota_settle(struct store *s, uint64_t served_ms, struct txn *txn, bool force, struct quota_id *ret_refused);
int __wrap_quota_settle(struct store *s, uint64_t served_ms, struct txn *txn, bool force, struct quota_id *ret_refused)
{
	bool too_much = false;
	int r;

	if (!run || !run->quotas_are_set)
		return __real_quota_settle(s, served_ms, txn, force, ret_refused);
	for (uint32_t i = 0; i < QUOTA_USERS; i++) {
		struct usage u;

		check_usage(s, QUOTA_FIRST_USER + i, &u.blocks, &u.inodes);
		too_much |= is_too_much(txn, i, &u);
		if (u.blocks > limits[i].blocks || u.inodes > limits[i].inodes)
			sim_fail(&run->sim, "user %u has %" PRIu64 " blocks in %" PRIu64 " files, more than he may",
				 QUOTA_FIRST_USER + i, u.blocks, u.inodes);
	}
	r = __real_quota_settle(s, served_ms, txn, force, ret_refused);
	run->nr_refused += r == -EDQUOT;
	if (r == -EDQUOT && !too_much)
		sim_fail(&run->sim, "a user was refused what he may have");
	return r;
}

static int miscounted(void *ctx, enum quota_type type, uint32_t id, const struct quota *row, const struct quota *counted)
{
	(void)ctx;
	sim_fail(&run->sim, "quota %d of %u: %" PRIu64 " blocks, %" PRIu64 " inodes; there are %" PRIu64 ", %" PRIu64, type, id,
		 row->blocks.used, row->inodes.used, counted->blocks.used, counted->inodes.used);
	return -EBADMSG;
}

void quotas_check(struct run *r)
{
	world_log(&r->sim.world, 0, "%u changes were refused", r->nr_refused);
	if (recount(store_meta(node_server(r)->store), miscounted, NULL) < 0 && !r->sim.failed)
		sim_fail(&r->sim, "the quotas cannot be checked");
}
