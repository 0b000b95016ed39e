/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/transfer.h"

#include <stdlib.h>

#include "migrate/move/source_internal.h"
#include "migrate/move/target_internal.h"

static const struct transfer *const *transfers; /* TRANSFERS_MAX of them */

#define FOR_EACH_WITH(i, function) \
	for (int i = 0; i < TRANSFERS_MAX; i++) \
		if (transfers[i] && transfers[i]->function)

static bool applies(int id, enum source_kind kind, bool is_vm)
{
	static const unsigned bits[] = {
		[SOURCE_CHECKPOINT] = SKIP_CHECKPOINTS, [SOURCE_EPOCH] = SKIP_EPOCHS
	};

	return !(transfers[id]->skips & (bits[kind] | (is_vm ? SKIP_VMS : SKIP_PROCESSES)));
}

/* ---- which transfers a node has ---- */

static void on_transfers(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct msg_move_transfers_rep rep = { 0 };

	(void)ctx;
	(void)conn;
	(void)msg;
	for (int i = 0; i < TRANSFERS_MAX; i++)
		rep.bits |= (uint64_t)(transfers[i] != NULL) << i;
	rpc_reply(rq, 0, &rep);
}

void transfers_start(struct service *svc, const struct transfer *const list[TRANSFERS_MAX])
{
	transfers = list;
	rpc_handle(svc->rpc, MSG_move_transfers, on_transfers, svc);
	FOR_EACH_WITH(i, handlers)
		transfers[i]->handlers(svc);
}

bool transfer_is_at_target(const struct source *s, enum transfer_id id)
{
	return s->transfers.at_target >> id & 1;
}

/* ---- what users are shown ---- */

void transfers_depends(struct service *svc, const struct source_params *p, const struct tree *tree)
{
	FOR_EACH_WITH(i, depends)
		if (applies(i, p->kind, p->guest && p->guest->is_vm))
			transfers[i]->depends(svc, p, tree);
}

bool transfers_guest_progress(const struct guest *g, struct move_progress *ret)
{
	FOR_EACH_WITH(i, guest_progress)
		if (transfers[i]->guest_progress(g, ret))
			return true;
	return false;
}

uint64_t transfers_unfetched(struct service *svc)
{
	uint64_t bytes = 0;

	FOR_EACH_WITH(i, unfetched)
		bytes += transfers[i]->unfetched(svc);
	return bytes;
}

/* ---- the source ---- */

void source_stage_hold(struct source *s)
{
	s->transfers.holds++;
	s->pending++;
}

void source_stage_release(struct source *s)
{
	if (--s->transfers.holds == 0)
		s->transfers.next(s);
	s->transfers.unpend(s);
}

void source_stage_run(struct source *s, enum source_stage stage, void (*next)(struct source *s))
{
	s->transfers.next = next;
	source_stage_hold(s);
	FOR_EACH_WITH(i, source_stage[stage])
		if (!s->error && !s->transfers.told_stays && applies(i, s->p.kind, s->is_vm))
			transfers[i]->source_stage[stage](s);
	source_stage_release(s);
}

void transfers_check_files(struct source *s, struct reasons *reasons)
{
	FOR_EACH_WITH(i, check_files)
		transfers[i]->check_files(s, reasons);
}

void transfers_pack_files(struct source *s, struct reasons *reasons)
{
	FOR_EACH_WITH(i, pack_files)
		transfers[i]->pack_files(s, reasons);
}

int transfers_dump_options(struct source *s, struct criu_options *o)
{
	int r = 0;

	FOR_EACH_WITH(i, dump_options)
		r = r ? r : transfers[i]->dump_options(s, o);
	return r;
}

void transfers_committed(struct source *s)
{
	FOR_EACH_WITH(i, committed)
		transfers[i]->committed(s);
}

void transfers_stay(struct source *s)
{
	if (s->transfers.told_stays)
		return;
	s->transfers.told_stays = true;
	FOR_EACH_WITH(i, stays)
		transfers[i]->stays(s);
}

void transfers_release_source(struct source *s)
{
	FOR_EACH_WITH(i, source_release)
		transfers[i]->source_release(s);
	for (int i = 0; i < TRANSFERS_MAX; i++)
		free(s->transfers.warning[i]);
}

/* ---- the target ---- */

void target_stage_hold(struct target *t)
{
	t->transfers.holds++;
	t->pending++;
}

void target_stage_release(struct target *t)
{
	if (--t->transfers.holds == 0)
		t->transfers.next(t);
	t->transfers.unpend(t);
}

void target_stage_run(struct target *t, enum target_stage stage, void (*next)(struct target *t))
{
	t->transfers.next = next;
	target_stage_hold(t);
	FOR_EACH_WITH(i, target_stage[stage])
		if (t->guest && applies(i, SOURCE_MOVE, t->guest->is_vm) &&
		    (stage >= TARGET_STAGE_RESUME || !t->reason[0]))
			transfers[i]->target_stage[stage](t);
	target_stage_release(t);
}

int transfers_unpack_files(struct target *t, int images, int layers)
{
	int r = 0;

	FOR_EACH_WITH(i, unpack_files)
		r = r ? r : transfers[i]->unpack_files(t, images, layers);
	return r;
}

int transfers_restore_options(struct target *t, struct criu_options *o)
{
	int r = 0;

	FOR_EACH_WITH(i, restore_options)
		r = r ? r : transfers[i]->restore_options(t, o);
	return r;
}

bool transfers_gave_terminal(const struct target *t, const struct held *h)
{
	FOR_EACH_WITH(i, gave_terminal)
		if (transfers[i]->gave_terminal(t, h))
			return true;
	return false;
}

void transfers_discarded(struct target *t)
{
	FOR_EACH_WITH(i, discarded)
		transfers[i]->discarded(t);
}

void transfers_release_target(struct target *t)
{
	FOR_EACH_WITH(i, target_release)
		transfers[i]->target_release(t);
}
