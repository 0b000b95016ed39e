/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU carries the resource limits. This asks before the stop whether the target can set them, and
 * warns of the limits that no move can keep.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/bytes.h"
#include "migrate/move/source_state.h"
#include "migrate/process/limits_v1.h"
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

	if (s->p.kind == SOURCE_MOVE && limits_v1_has_others(s->p.root))
		source_warn(s, "it loses its limits on swap or disks of cgroup v1: set them "
			       "again on its new node");
	if (s->p.kind != SOURCE_MOVE)
		return;
	for (size_t i = 0; i < s->tree.nr; i++)
		rlimits_include(s->tree.procs[i].pid, &most);
	for (size_t i = 0; i < ARRAY_LEN(most.hard); i++)
		put_le64(packed + 8 * i, most.hard[i]);
	source_stage_ask(s, MSG_move_rlimits, &req, TIMEOUT_MS);
}

/* [worker] A whole job has had its limits for itself since it began. */
static void warn_of_budgets(struct source *s, struct reasons *reasons)
{
	const bool is_new_job = s->p.kind == SOURCE_MOVE && !s->whole;
	char name[LIMIT_NAME_LEN], text[512] = "";
	const pid_t other = is_new_job ? limits_find_sharer(s->p.root, name) : 0;
	const char *reached = is_new_job ? limits_forbid_fork(s->p.root) : NULL;
	struct tree_proc p;

	(void)reasons;
	if (other && !tree_proc_read(other, &p))
		snprintf(text, sizeof(text),
			 "it no longer shares its cgroup's %s with process %d, so each gets the "
			 "whole amount: move a parent of both",
			 name, p.nspid);
	/* The stub must fork the group watcher (deputy_signals.h). */
	if (reached)
		snprintf(text + strlen(text), sizeof(text) - strlen(text),
			 "%sa signal to its group may reach only the processes that have moved, "
			 "because %s "
			 "leaves no room for cfs-group: raise that limit",
			 *text ? "; " : "", reached);
	source_keep_warning(s, TRANSFER_rlimit, text);
}

const struct transfer rlimit_transfer = {
	.handlers = handlers,
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.check_files = warn_of_budgets,
};
