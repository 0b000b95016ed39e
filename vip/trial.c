/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/trial.h"

#include <stdio.h>
#include <unistd.h>

#include "common/clock.h"
#include "vip/director.h"
#include "vip/member.h"

enum { LOOK_US = 10000, LIMIT_S = 60 };

static void stay_asleep(struct vip_node *node)
{
	(void)node;
}

static enum trial_result try_address(struct vip_node *node, struct config_vip vip, bool is_new)
{
	struct address a;

	vip.directors = (struct wire_u32s){ 1, { node->id } };
	vip.epoch = VIP_FIRST_EPOCH + !is_new;
	address_init(&a);
	do {
		usleep(LOOK_US);
		node->now_ms = monotonic_ms();
		address_check(&a, node, &vip);
	} while (a.state == ADDRESS_PROBING);
	address_release(&a);
	if (a.state == ADDRESS_READY)
		return TRIAL_ABLE;
	fputs(a.problem, stdout);
	return a.state == ADDRESS_TAKEN ? TRIAL_TAKEN : TRIAL_UNABLE;
}

static enum trial_result try_service(struct member *m, const struct service_spec *spec)
{
	char problem[SERVICE_PROBLEM_MAX];

	if (spec->service.port && spec->vip.engine != ENGINE_NFTABLES && !m->has_run_modprobe) {
		member_load_modules(m);
		uv_run(m->node->loop, UV_RUN_DEFAULT);
	}
	if (!director_has_obstacle(m->node, &spec->vip, &spec->service, problem))
		return TRIAL_ABLE;
	fputs(problem, stdout);
	return TRIAL_UNABLE;
}

enum trial_result trial_run(struct vip_node *node)
{
	static uint8_t bytes[WIRE_BLOB_MAX];
	const int is_new = getchar();
	const size_t len = fread(bytes, 1, sizeof(bytes), stdin);
	struct wire_reader r = { bytes, bytes + len };
	struct service_spec spec;
	enum trial_result result;
	struct member m;

	alarm(LIMIT_S);
	node->wake = stay_asleep;
	member_init(&m, node);
	do
		result = service_spec_get(&r, &spec) ? TRIAL_FAILED : try_service(&m, &spec);
	while (result == TRIAL_ABLE && r.p != r.end);
	return result ?: try_address(node, spec.vip, is_new);
}
