/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/targets.h"

#include <math.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/by_id.h"

static void take_report(struct targets *t, const struct service_report *report, uint64_t now_ms)
{
	static const uint8_t unknown[sizeof(report->mac)];
	struct target *target = memcmp(report->mac, unknown, sizeof(unknown)) != 0 ?
					BY_ID_ADD(t->v, t->nr, report->node) :
					BY_ID_FIND(t->v, t->nr, report->node);

	if (!target)
		return;
	target->is_down = report->state == SERVER_DOWN;
	if (!target->is_down)
		target->alive_ms = now_ms;
	if (report->state > SERVER_DOWN)
		target->reported_ms = now_ms;
	if (report->state > SERVER_DOWN || !target->reported_ms)
		target->report = *report;
}

static void judge(struct target *target, const struct config *c, const struct config_service *s,
		  uint64_t now_ms)
{
	bool is_current = !target->is_down && now_ms < target->reported_ms + TARGET_SILENT_MS;

	target->weight = is_current ? service_report_weight(c, &target->report) : 0;
	/* A UDP flow never ends by itself, so it leaves a server that does not serve. */
	if (s->protocol == IPPROTO_UDP)
		target->keeps_flows = is_current && target->report.state == SERVER_READY;
	else
		target->keeps_flows = target->alive_ms &&
				      now_ms < target->alive_ms + TARGET_DOWN_MS;
}

void targets_update(struct targets *t, const struct config *c, const struct config_service *s,
		    const struct service_reports *reports, uint64_t now_ms)
{
	const struct config_vip *vip = config_vip_by_id(c, s->vip);

	for (size_t i = 0; i < reports->nr; i++)
		if (reports->v[i].service == s->id)
			take_report(t, &reports->v[i], now_ms);
	for (size_t i = t->nr; i--;) {
		uint32_t node = t->v[i].node;

		if (config_node_by_id(c, node) && config_vip_has_member(c, vip, node))
			judge(&t->v[i], c, s, now_ms);
		else
			BY_ID_REMOVE(t->v, t->nr, node);
	}
}

void targets_release(struct targets *t)
{
	free(t->v);
	*t = (struct targets){ 0 };
}

/* A number between 0 and 1 that looks random; the mixing steps are those of SplitMix64. */
static double draw(uint32_t node, uint32_t slot)
{
	uint64_t x = ((uint64_t)node << 32 | slot) * 0x9e3779b97f4a7c15u;

	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
	x = (x ^ x >> 27) * 0x94d049bb133111ebu;
	return ((double)((x ^ x >> 31) >> 12) + 0.5) / (double)(UINT64_C(1) << 52);
}

size_t targets_hash_slots(const struct targets *t, uint32_t ret_slots[TARGET_SLOTS_MAX])
{
	for (uint32_t slot = 0; slot < TARGET_SLOTS_MAX; slot++) {
		double best = 0;

		for (uint32_t i = 0; i < t->nr; i++) {
			double score = t->v[i].weight / -log(draw(t->v[i].node, slot));

			if (score > best) {
				best = score;
				ret_slots[slot] = i;
			}
		}
		if (best <= 0)
			return 0;
	}
	return TARGET_SLOTS_MAX;
}

static uint32_t weight_of(const struct target *target, bool is_weighted)
{
	return is_weighted ? target->weight : target->weight != 0;
}

size_t targets_turn_slots(const struct targets *t, bool is_weighted,
			  uint32_t ret_slots[TARGET_SLOTS_MAX])
{
	int64_t *credits = calloc(t->nr + 1, sizeof(*credits)), sum = 0;
	size_t nr_slots;

	if (!credits)
		return targets_hash_slots(t, ret_slots);
	for (size_t i = 0; i < t->nr; i++)
		sum += weight_of(&t->v[i], is_weighted);
	nr_slots = (size_t)MIN(sum, TARGET_SLOTS_MAX);
	/* In each turn every target earns its weight, and the richest pays for the turn. */
	for (size_t slot = 0; slot < nr_slots; slot++) {
		uint32_t richest = 0;

		for (uint32_t i = 0; i < t->nr; i++) {
			credits[i] += weight_of(&t->v[i], is_weighted);
			richest = credits[i] > credits[richest] ? i : richest;
		}
		credits[richest] -= sum;
		ret_slots[slot] = richest;
	}
	free(credits);
	return nr_slots;
}
