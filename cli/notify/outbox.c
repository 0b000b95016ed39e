/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/outbox.h"

#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_node.h"
#include "cluster/config/config_notify.h"

/* So long after its time the leader takes a turn that another node has not used. */
enum { OVERDUE_S = 120 };
/* The pause doubles after so many failures. */
enum { TRIES_PER_PAUSE = 3 };

static json_t *recipients_of(const json_t *message)
{
	return json_object_get(message, "to");
}

void outbox_add(json_t *ledger, const json_t *targets, const char *only, json_t *message)
{
	json_t *to = json_object(), *target, *list;
	const char *name;

	json_object_foreach((json_t *)targets, name, target)
		if (only ? !strcmp(name, only) : !field_is(target, "kind", "heartbeat"))
			json_object_set_new(to, name, json_true());
	json_object_set_new(message, "to", to);
	if (json_object_size(to))
		field_append(ledger, "outbox", message);
	json_decref(message);
	list = json_object_get(ledger, "outbox");
	if (json_array_size(list) > OUTBOX_MAX) {
		const json_t *oldest = json_array_get(list, 0);

		/* A target that has taken the next one has taken the oldest too. */
		json_object_set_new(json_array_get(list, 1), "dropped",
				    json_integer(field_integer(oldest, "dropped") + 1));
		json_array_remove(list, 0);
	}
}

json_t *outbox_next(const json_t *ledger, const char *target)
{
	json_t *message;
	size_t i;

	json_array_foreach(json_object_get(ledger, "outbox"), i, message)
		if (json_object_get(recipients_of(message), target))
			return message;
	return NULL;
}

bool outbox_has(const json_t *ledger, const char *target, const char *message_id)
{
	const json_t *message;
	size_t i;

	json_array_foreach(json_object_get(ledger, "outbox"), i, message)
		if (field_is(message, "id", message_id))
			return json_object_get(recipients_of(message), target);
	return false;
}

void outbox_withdraw(json_t *ledger, const char *target, const char *message_id)
{
	json_t *list = json_object_get(ledger, "outbox");

	for (size_t i = json_array_size(list); i-- > 0;) {
		const json_t *message = json_array_get(list, i);

		if (!message_id || field_is(message, "id", message_id))
			json_object_del(recipients_of(message), target);
		if (!json_object_size(recipients_of(message)))
			json_array_remove(list, i);
	}
}

/* ---- turns ---- */

json_t *outbox_turn(const json_t *ledger, const char *target)
{
	return json_object_get(json_object_get(ledger, "turns"), target);
}

void outbox_reset_turn(json_t *ledger, const char *target)
{
	json_object_del(json_object_get(ledger, "turns"), target);
}

static json_t *set_turn(json_t *ledger, const char *target, uint32_t node, uint64_t at_s)
{
	if (!json_object_get(ledger, "turns"))
		json_object_set_new(ledger, "turns", json_object());
	if (!outbox_turn(ledger, target))
		json_object_set_new(json_object_get(ledger, "turns"), target, json_object());
	json_object_update_new(outbox_turn(ledger, target),
			       json_pack("{sI sI}", "node", (json_int_t)node, "at",
					 (json_int_t)at_s));
	return outbox_turn(ledger, target);
}

static bool can_send(const struct config *c, uint32_t node)
{
	return node_is_up(c, node) && config_node_notifies(c, node);
}

bool outbox_is_due(const json_t *ledger, const char *target, const struct sender *s)
{
	const json_t *turn = outbox_turn(ledger, target);
	const uint32_t node = (uint32_t)field_count(turn, "node");
	const uint64_t at_s = field_count(turn, "at");
	const bool is_clock_wrong = at_s > s->now_s + OUTBOX_RETRY_MAX_S;

	if (!outbox_next(ledger, target))
		return false;
	if (!turn)
		return s->is_leader;
	if (node == s->node || !s->config)
		return s->now_s >= at_s || is_clock_wrong;
	return s->is_leader && (!can_send(s->config, node) || s->now_s > at_s + OVERDUE_S);
}

void outbox_claim(json_t *ledger, const char *target, const struct sender *s)
{
	set_turn(ledger, target, s->node, s->now_s);
}

void outbox_succeeded(json_t *ledger, const char *target, const char *message_id)
{
	if (message_id)
		outbox_withdraw(ledger, target, message_id);
	json_object_del(outbox_turn(ledger, target), "failures");
	json_object_del(outbox_turn(ledger, target), "error");
	if (!outbox_next(ledger, target))
		outbox_reset_turn(ledger, target);
}

static uint32_t next_sender(const struct sender *s)
{
	const struct config *c = s->config;
	uint32_t first = 0;

	for (size_t i = 0; c && i < c->nr_nodes; i++) {
		if (!can_send(c, c->nodes[i].id))
			continue;
		if (c->nodes[i].id > s->node)
			return c->nodes[i].id;
		first = first ?: c->nodes[i].id;
	}
	return first ?: s->node;
}

uint64_t outbox_first_tries(const struct config *c)
{
	uint64_t nr = 0;

	for (size_t i = 0; c && i < c->nr_nodes; i++)
		nr += can_send(c, c->nodes[i].id);
	return MAX(nr, TRIES_PER_PAUSE);
}

void outbox_failed(json_t *ledger, const char *target, const struct sender *s, const char *error)
{
	const uint64_t failures = field_count(outbox_turn(ledger, target), "failures") + 1;
	const uint64_t first = outbox_first_tries(s->config);
	const uint64_t laps = failures < first ? 0 :
						 MIN(1 + (failures - first) / TRIES_PER_PAUSE, 10);
	const uint64_t pause_s =
		laps ? MIN((uint64_t)s->retry_s << (laps - 1), OUTBOX_RETRY_MAX_S) : 0;
	json_t *turn = set_turn(ledger, target, next_sender(s), s->now_s + pause_s);

	json_object_set_new(turn, "failures", json_integer((json_int_t)failures));
	if (error)
		json_object_set_new(turn, "error", json_string(error));
}
