/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How transfers and the source's own steps fail a move, and ask its target. */
#include "migrate/move/source_state.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "common/log.h"
#include "wire/errors.h"

void source_fail(struct source *s, int error, const char *fmt, ...)
{
	va_list ap;

	if (s->error)
		return;
	s->error = error;
	va_start(ap, fmt);
	vformat_line(s->reason, sizeof(s->reason), fmt, ap);
	va_end(ap);
}

void source_warn(struct source *s, const char *fmt, ...)
{
	char line[sizeof(s->reason)];
	va_list ap;

	va_start(ap, fmt);
	vformat_line(line, sizeof(line), fmt, ap);
	va_end(ap);
	if (!s->error && !warnings_add(s->reason, line))
		log_warn("migrate", "a further warning about pid %u: %s", s->p.cpid, line);
}

void source_keep_warning(struct source *s, enum transfer_id id, const char *text)
{
	free(s->transfers.warning[id]);
	s->transfers.warning[id] = *text ? strdup(text) : NULL;
}

void source_tell_kept_warnings(struct source *s)
{
	for (int i = 0; i < TRANSFERS_MAX; i++)
		if (s->transfers.warning[i])
			source_warn(s, "%s", s->transfers.warning[i]);
}

void source_devs(const struct source *s, bool as_copies, struct plan_devs *ret_devs)
{
	if (s->conf.devs && as_copies == s->as_copies) {
		*ret_devs = *s->conf.devs;
		return;
	}
	plan_devs_of_tree(&s->tree, s->svc->conf.cfs_type, as_copies, ret_devs);
	if (as_copies && s->is_supervised)
		plan_devs_add_saved(&s->tree, ret_devs);
}

void source_take_answer(struct source *s, int status, const char *reason)
{
	const char *node = service_node_name(s->svc, s->p.target);

	if (status)
		source_fail(s, -EHOSTUNREACH, "%s cannot be reached: %s", node,
			    wire_error_text(status));
	else if (*reason)
		source_fail(s, -EOPNOTSUPP, "%s: %s", node, reason);
}

void source_call(struct source *s, enum msg_type type, const void *req, uint32_t timeout_ms,
		 rpc_done done)
{
	s->pending++;
	service_call(s->svc, s->p.target, type, req, timeout_ms, done, s);
}

void *source_state_new(struct source *s, enum transfer_id id, size_t size)
{
	s->transfers.state[id] = calloc(1, size);
	if (!s->transfers.state[id])
		source_fail(s, -ENOMEM, "out of memory");
	return s->transfers.state[id];
}

static void stage_answered(void *s, int status, const void *reason)
{
	source_take_answer(s, status, status ? "" : *(const wire_str *)reason);
	source_stage_release(s);
}

void source_stage_ask(struct source *s, enum msg_type type, const void *req, uint32_t timeout_ms)
{
	assert(msg_info((uint16_t)type)->rep_size == sizeof(wire_str));
	source_stage_hold(s);
	service_call(s->svc, s->p.target, type, req, timeout_ms, stage_answered, s);
}
