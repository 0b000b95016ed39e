/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/os/status.h"

#include <jansson.h>

#include "common/bytes.h"
#include "tests/sim/os/console.h"
#include "wire/scrub.h"

static bool counts(json_t *report, const char *counter)
{
	return json_integer_value(json_object_get(report, counter));
}

static void take_scrub_state(void *ctx, const void *msg)
{
	static const char *const damage[] = { "blocks_lost", "blocks_in_conflict",
					      "blocks_unrepaired", "metadata_differences" };
	const struct msg_scrub_control_rep *rep = msg;
	json_t *state = json_loadb(rep->state.p, rep->state.len, 0, NULL);
	json_t *last = json_object_get(state, "last");
	struct status *st = ctx;

	world_log(os_self->w, os_self->proc, "status: %.*s", (int)rep->state.len,
		  (const char *)rep->state.p);
	st->has_loss |= json_is_object(json_object_get(state, "loss"));
	st->loss_causes |= (unsigned)json_integer_value(
		json_object_get(json_object_get(state, "loss"), "causes"));
	st->loss_number = (uint64_t)json_integer_value(
		json_object_get(json_object_get(state, "loss"), "number"));
	st->is_unreadable |= json_is_true(json_object_get(state, "unreadable"));
	st->is_scrubbing |= json_is_object(json_object_get(state, "running"));
	st->is_scrub_complete &= json_is_object(last) && !counts(last, "incomplete_steps") &&
				 !counts(last, "read_errors");
	for (size_t i = 0; i < ARRAY_LEN(damage); i++)
		if (counts(last, damage[i]))
			st->scrub_damage = damage[i];
	json_decref(state);
}

static void take_damage(void *ctx, const void *msg)
{
	const struct msg_damage_stat_rep *rep = msg;
	struct status *st = ctx;

	st->nr_repaired += rep->repaired;
	st->nr_damaged += rep->damaged;
}

/* The configuration may be replaced during each call, so a filesystem is named by its index. */
static int control_scrub(struct run *r, size_t index, enum scrub_action action, struct status *st)
{
	const struct config_fs *fs = &r->config->fs[index];
	struct msg_scrub_control_req req = { .fs = fs->id,
					     .epoch = fs->epoch,
					     .action = (uint8_t)action,
					     .value = action == SCRUB_ACKNOWLEDGE_LOSS ?
							      st->loss_number :
							      0 };

	return console_call(r, fs->server, MSG_scrub_control, &req, take_scrub_state, st);
}

static int ask_filesystem(struct run *r, size_t index, struct status *st)
{
	const struct msg_damage_stat_req req = { r->config->fs[index].id };
	unsigned earlier_causes = st->loss_causes;
	int err;

	st->loss_causes = 0;
	err = control_scrub(r, index, SCRUB_QUERY, st);
	if (st->loss_causes & LOSS_RESTORED && !r->has_hidden_restore[replica_index(req.fs)])
		st->has_unexplained_restore = true;
	st->loss_causes |= earlier_causes;
	for (uint32_t node = 1; node <= SIM_NODES && !err; node++)
		if (config_fs_is_member(&r->config->fs[index], node))
			err = console_call(r, node, MSG_damage_stat, &req, take_damage, st);
	return err;
}

int status_ask(struct run *r, struct status *ret_status)
{
	struct status st = { .is_scrub_complete = true };
	int err = 0;

	for (size_t i = 0; i < r->config->nr_fs && !err; i++)
		if (!i || r->config->fs[i].is_data)
			err = ask_filesystem(r, i, &st);
	if (!err)
		*ret_status = st;
	return err;
}

int status_start_scrub(struct run *r)
{
	struct status st = { 0 };
	int err = 0;

	for (size_t i = 0; i < r->config->nr_fs && !err; i++)
		if (!i || r->config->fs[i].is_data)
			err = control_scrub(r, i, SCRUB_START, &st);
	return err;
}

int status_acknowledge_loss(struct run *r)
{
	struct status st = { 0 };
	int err = control_scrub(r, 0, SCRUB_QUERY, &st);

	return st.has_loss ? control_scrub(r, 0, SCRUB_ACKNOWLEDGE_LOSS, &st) : err;
}

bool status_is_healthy(const struct status *st)
{
	return !st->has_loss && !st->is_unreadable && !st->nr_damaged && !st->scrub_damage;
}
