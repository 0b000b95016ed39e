/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lets a moved tree find the processes of its home (docs/design/pids.md). The source sends the
 * table before the pause, and again with the images. So the placeholders exist before the copy
 * runs, even if home is away. This file has the target's side.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "migrate/move/target_state.h"
#include "migrate/pids/daemon/pids_service.h"
#include "migrate/pids/daemon/pids_source.h"

#define PROBLEM \
	"cannot give the job the pids of its home node: %s; compare kernel.pid_max of the two " \
	"nodes"

/* The contents of PIDS_IMAGE. */
struct arriving {
	char *bytes;
	struct pid_table table;
	struct wire_blob copies;
};

static struct pids_link *link_of(const struct target *t)
{
	return t->guest ? pids_link_of(&t->svc->pids->links, t->guest) : NULL;
}

static void prepared(void *rq, int error)
{
	char problem[REASON_MAX] = "";

	if (error)
		snprintf(problem, sizeof(problem), PROBLEM, strerror(-error));
	rpc_reply(rq, 0, &(struct msg_pids_prepare_rep){ problem });
}

static void on_prepare(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pids_prepare_req *req = msg;
	struct service *svc = ctx;
	const struct target *t = target_receiving(svc, req->move);
	struct pid_table table;
	int r = t ? pid_table_unpack(req->table.p, req->table.len, &table) : -ESRCH;

	(void)conn;
	if (!r)
		r = pids_link_set(&svc->pids->links, t->guest, &table, &req->copies, false);
	if (r)
		prepared(rq, r);
	else
		pids_link_await(link_of(t), prepared, rq);
}

static void handlers(struct service *svc)
{
	static struct pids_service pids;

	svc->pids = &pids;
	pids_home_start(&pids.home, svc);
	pids_links_start(&pids.links, svc);
	rpc_handle(svc->rpc, MSG_pids_prepare, on_prepare, svc);
}

static void ready(void *t, int error)
{
	if (error)
		target_fail(t, PROBLEM, strerror(-error));
	target_stage_release(t);
}

/* Returns 1 if the prepared placeholders are in the way, 0, or -errno. */
static int read_image(struct target *t)
{
	_cleanup_free_ char *bytes = NULL;
	struct wire_reader rd;
	struct wire_blob table;
	struct arriving *a;
	uint8_t has_clash;
	size_t len;
	const int r = file_load(t->images_path, PIDS_IMAGE, WIRE_BLOB_MAX, &bytes, &len);

	if (r)
		return r;
	a = t->transfers.state[TRANSFER_pids] = calloc(1, sizeof(*a));
	if (!a)
		return -ENOMEM;
	a->bytes = TAKE_PTR(bytes);
	rd = wire_reader_of(&(struct wire_blob){ a->bytes, (uint32_t)len });
	if (wire_get_u8(&rd, &has_clash) || wire_get_blob(&rd, &table) ||
	    wire_get_blob(&rd, &a->copies) || wire_get_u32(&rd, &t->session))
		return -EBADMSG;
	return pid_table_unpack(table.p, table.len, &a->table) ?: has_clash != 0;
}

static void restore(struct target *t)
{
	const int r = read_image(t);

	if (r < 0 && r != -ENOENT)
		target_fail(t, PROBLEM, strerror(-r));
	if (r <= 0 || !link_of(t))
		return;
	pids_link_vacate(link_of(t));
	target_stage_hold(t);
	pids_link_await(link_of(t), ready, t);
}

/* After pids_prepare little is left that could fail, so cfs-pids works during the vote. */
static void restored(struct target *t)
{
	const struct arriving *a = t->transfers.state[TRANSFER_pids];
	const bool is_prepared = link_of(t);
	int r;

	if (!a || !t->guest)
		return;
	r = pids_link_set(&t->svc->pids->links, t->guest, &a->table, &a->copies, true);
	if (r) {
		target_fail(t, PROBLEM, strerror(-r));
	} else if (!is_prepared) {
		target_stage_hold(t);
		pids_link_await(link_of(t), ready, t);
	}
}

static void may_resume(void *t, int error)
{
	if (error)
		log_warn("migrate", PROBLEM, strerror(-error));
	target_stage_release(t);
}

static void resume(struct target *t)
{
	if (!link_of(t))
		return;
	target_stage_hold(t);
	pids_link_await(link_of(t), may_resume, t);
}

static void release(struct target *t)
{
	_cleanup_free_ struct arriving *a = t->transfers.state[TRANSFER_pids];

	if (a)
		free(a->bytes);
}

const struct transfer pids_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_VMS,
	.handlers = handlers,
	.depends = pids_source_depends,
	.source_stage[SOURCE_STAGE_CHECK] = pids_source_check,
	.source_stage[SOURCE_STAGE_PREPARE] = pids_source_prepare,
	.source_stage[SOURCE_STAGE_QUIESCE] = pids_source_quiesce,
	.source_stage[SOURCE_STAGE_DUMPED] = pids_source_save,
	.source_release = pids_source_release,
	.target_stage[TARGET_STAGE_RESTORE] = restore,
	.target_stage[TARGET_STAGE_RESTORED] = restored,
	.target_stage[TARGET_STAGE_RESUME] = resume,
	.target_release = release,
};
