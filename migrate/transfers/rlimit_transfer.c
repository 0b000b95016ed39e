/* SPDX-License-Identifier: GPL-2.0-or-later */
/* CRIU carries the resource limits. This asks before the stop whether the target can set them. */
#include "common/bytes.h"
#include "migrate/move/source_state.h"
#include "migrate/process/rlimits.h"

#define TIMEOUT_MS 10000

static void on_rlimits(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_rlimits_req *req = msg;
	struct rlimits wanted = { 0 };
	char reason[REASON_MAX] = "";

	(void)ctx;
	(void)conn;
	for (size_t i = 0; i < ARRAY_LEN(wanted.hard) && i < req->hard.len / 8; i++)
		wanted.hard[i] = get_le64((const uint8_t *)req->hard.p + 8 * i);
	rlimits_can_grant(&wanted, reason, sizeof(reason));
	rpc_reply(rq, 0, &(struct msg_move_rlimits_rep){ .reason = reason });
}

static void handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_move_rlimits, on_rlimits, svc);
}

static void check(struct source *s)
{
	struct rlimits most = { 0 };
	uint8_t packed[sizeof(most.hard)];
	struct msg_move_rlimits_req req = { .hard = { packed, sizeof(packed) } };

	if (!transfer_is_at_target(s, TRANSFER_rlimit))
		return;
	for (size_t i = 0; i < s->tree.nr; i++)
		rlimits_include(s->tree.procs[i].pid, &most);
	for (size_t i = 0; i < ARRAY_LEN(most.hard); i++)
		put_le64(packed + 8 * i, most.hard[i]);
	source_stage_ask(s, MSG_move_rlimits, &req, TIMEOUT_MS);
}

const struct transfer rlimit_transfer = {
	.handlers = handlers,
	.source_stage[SOURCE_STAGE_CHECK] = check,
};
