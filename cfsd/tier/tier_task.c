/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/tier_task.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"

enum step {
	END,
	PUT_LABEL,
	GET_LABEL,
	PUT_TEST,
	GET_TEST,
	LIST_TEST,
	DELETE_TEST,
	LIST,
	DELETE,
	GET_VERSIONING,
	DELETE_OLD_LABEL
};

static const enum step plans[NR_TIER_TASKS][6] = {
	[TIER_TRY] = { PUT_TEST, GET_TEST, LIST_TEST, DELETE_TEST },
	[TIER_LABEL] = { PUT_LABEL },
	[TIER_FIND] = { GET_LABEL },
	[TIER_VERIFY] = { GET_LABEL, PUT_TEST, GET_TEST, LIST_TEST, DELETE_TEST },
	[TIER_PURGE] = { LIST, DELETE },
	[TIER_RENEW] = { GET_LABEL, PUT_LABEL, GET_VERSIONING, DELETE_OLD_LABEL },
	[TIER_LIST] = { LIST },
	[TIER_VERSIONING] = { GET_VERSIONING },
};

struct task {
	struct s3_client *client;
	struct tier_order order;
	struct config_tier tier;
	struct object_name test;
	const enum step *step;
	uint8_t label[sizeof(uint64_t)];
	char old_version[S3_VERSION_MAX]; /* of the label */
};

static void end(struct task *t, int status, struct msg_tier_task_rep result)
{
	t->order.done(t->order.ctx, status, &result);
	free(t);
}

static void step_ended(void *ctx, const struct s3_outcome *outcome);

/* PREVIOUS is the result of the step before. */
static void start_step(struct task *t, struct wire_blob previous)
{
	const struct wire_object before_test = { .writer = t->order.tester };
	const struct object_name label = s3_label_name();
	const struct wire_blob test = { &t->test, sizeof(t->test) };
	const struct object_request requests[] = {
		[PUT_LABEL] = { OBJECT_PUT, .name = label, .data = { t->label, sizeof(t->label) } },
		[GET_LABEL] = { OBJECT_GET, .name = label },
		[PUT_TEST] = { OBJECT_PUT, .name = t->test, .data = test },
		[GET_TEST] = { OBJECT_GET, .name = t->test },
		[LIST_TEST] = { OBJECT_LIST, .name = object_name(0, &before_test) },
		[DELETE_TEST] = { OBJECT_DELETE, .data = test },
		[LIST] = { OBJECT_LIST, .name = t->order.after },
		[DELETE] = { OBJECT_DELETE, .data = previous },
		[GET_VERSIONING] = { OBJECT_GET_VERSIONING },
		[DELETE_OLD_LABEL] = { OBJECT_DELETE_VERSION, .name = label,
				       .data = { t->old_version,
						 (uint32_t)strlen(t->old_version) } },
	};
	const int r = s3_client_call(t->client, &t->tier, &requests[*t->step], step_ended, t);

	if (r < 0)
		end(t, r, (struct msg_tier_task_rep){ "" });
}

static const char *problem_of(const struct task *t, const struct s3_outcome *o)
{
	const bool is_lost = o->status == -ENOENT || o->status == -EIO;
	const bool is_unlisted = *t->step == LIST_TEST && !o->status &&
				 (!o->result.len || strcmp(o->result.p, t->test.text) != 0);

	if (is_lost || is_unlisted)
		return "the service does not give back what it has stored: check the endpoint";
	return o->problem;
}

/*
 * Do the further steps have nothing to do? Some services name versions without keeping any, and
 * would delete the current label. So the bucket must also say that it is versioned.
 */
static bool is_finished(const struct task *t, enum step last, const struct s3_outcome *o)
{
	if (last == PUT_LABEL)
		return !*t->old_version || !o->version || !strcmp(o->version, t->old_version);
	return *t->step == END || ((last == LIST || last == GET_VERSIONING) && !o->result.len);
}

static void step_ended(void *ctx, const struct s3_outcome *outcome)
{
	struct task *t = ctx;
	const char *problem = problem_of(t, outcome);
	const enum step last = *t->step++;

	if (last == GET_LABEL && outcome->version)
		snprintf(t->old_version, sizeof(t->old_version), "%s", outcome->version);
	/* The credentials need not allow these two. */
	if (*problem && (last == GET_VERSIONING || last == DELETE_OLD_LABEL))
		end(t, 0, (struct msg_tier_task_rep){ "", t->order.task == TIER_RENEW });
	else if (*problem || outcome->status)
		end(t, *problem ? 0 : outcome->status, (struct msg_tier_task_rep){ problem });
	else if (is_finished(t, last, outcome))
		end(t, 0, (struct msg_tier_task_rep){ "", last == DELETE, outcome->result });
	else
		start_step(t, outcome->result);
}

void tier_task_start(struct s3_client *client, const struct tier_order *order)
{
	const bool only_finds = order->task == TIER_VERIFY && order->tier->is_read_only;
	const struct wire_object test = { .writer = order->tester, .number = 1 };
	struct task *t = malloc(sizeof(*t));

	if (!t) {
		order->done(order->ctx, -ENOMEM, NULL);
		return;
	}
	*t = (struct task){ client, *order, *order->tier, object_name(0, &test),
			    plans[only_finds ? TIER_FIND : order->task] };
	put_be64(t->label, t->tier.generation);
	start_step(t, (struct wire_blob){ 0 });
}
