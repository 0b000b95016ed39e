/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs tier add and set. Nothing enters the configuration before the nodes have tested it. */
#include <errno.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/random.h>

#include "cli/lib/args.h"
#include "cli/tier/tier.h"
#include "cli/tier/tier_input.h"
#include "common/escape.h"
#include "common/nsec.h"

static bool accepts(const char *fault)
{
	if (fault)
		print_error("cfs tier: %s\n", fault);
	return !fault;
}

/* CREDENTIALS may be NULL. They come last, so that nobody types them in vain. */
static bool take_access(struct config_tier *t, const struct tier_args *a, const char *credentials)
{
	const char *fault = tier_input_address(t, a->endpoint, a->region, a->virtual_host);

	if (!accepts(fault ?: config_tier_fault(t)))
		return false;
	fault = credentials ? tier_input_read_credentials(&t->access, credentials) : NULL;
	if (fault)
		print_error("cfs tier: cannot read the credentials: %s\n", fault);
	return !fault && accepts(config_tier_fault(t));
}

static const char *obstacle_to_adding(const struct config *c, const char *name)
{
	if (c->level < CONFIG_TIER_LEVEL)
		return "tiers need cluster level 9: run cfs upgrade";
	if (strlen(name) >= CONFIG_NAME_MAX)
		return "a tier's name has at most 63 characters";
	if (config_tier_by_name(c, name))
		return "a tier has that name already: change it with cfs tier set";
	return c->nr_tiers == CONFIG_TIERS_MAX ? "a cluster has at most 16 tiers" : NULL;
}

static void print_effects(const struct config *c, const struct config_tier *t)
{
	bool is_used = false;

	for (size_t i = 0; i < c->nr_fs; i++) {
		if (c->fs[i].tier != t->id)
			continue;
		tier_print_effect(c, &c->fs[i]);
		is_used = true;
	}
	if (!is_used)
		printf("No filesystem uses it yet: run cfs fs set FILESYSTEM tier=%s\n", t->name);
}

/* The node that answers may apply the command a moment after the leader. */
static void report_added(struct cli_node *n, const struct config_tier *t)
{
	printf("%s is added. Only this cluster has its key, so back up a state directory now.\n",
	       t->name);
	for (int ms = 0; ms < TIER_ASK_MS && !cli_refresh(n, TIER_ASK_MS); ms += 50, uv_sleep(50)) {
		if (config_tier_by_id(n->config, t->id)) {
			print_effects(n->config, t);
			return;
		}
	}
}

int tier_add(struct cli_node *n, const struct tier_args *a)
{
	struct config_tier t = { .access = { .key_id = "?", .secret = "?" },
				 .is_default = !a->no_default,
				 .cold_after_s = a->cold_after_s,
				 .generation = nsec_now() };
	struct wire_writer w = { 0 };
	int r;

	if (!accepts(obstacle_to_adding(n->config, a->name)))
		return 1;
	snprintf(t.name, sizeof(t.name), "%s", a->name);
	if (!accepts(tier_input_url(&t, a->url)) || !take_access(&t, a, a->credentials ?: "-"))
		return EXIT_USAGE;
	if (getentropy(t.key, sizeof(t.key)) < 0 || getentropy(&t.folder, sizeof(t.folder)) < 0) {
		print_error("cfs tier: cannot make a key: %s\n", strerror(errno));
		return 1;
	}
	if (!tier_run_everywhere(n, &t, TIER_TRY) || !tier_run_task(n, &t, TIER_LABEL))
		return 1;
	config_tier_encode(&w, &t);
	r = w.err ?: cli_order(n, CMD_tier_add, &(struct cmd_tier_add){ wire_blob_of(&w) });
	wire_writer_release(&w);
	t.id = (uint32_t)r;
	/* That order leaves an earlier default in place. */
	if (r >= 0 && a->is_default)
		r = tier_order_set(n, &t, 0);
	if (r < 0) {
		cli_explain("tier", n, r);
		return 1;
	}
	report_added(n, &t);
	return 0;
}

int tier_order_set(const struct cli_node *n, const struct config_tier *t, uint32_t cold_after_s)
{
	struct wire_writer w = { 0 };
	int r;

	config_tier_encode(&w, t);
	r = cli_order(n, CMD_tier_set, &(struct cmd_tier_set){ wire_blob_of(&w), cold_after_s });
	wire_writer_release(&w);
	return r;
}

int tier_set(struct cli_node *n, const struct tier_args *a)
{
	const struct config_tier *old = tier_find("tier", n->config, a->name);
	const bool moves = a->endpoint || a->region || a->virtual_host;
	struct config_tier t;
	int r;

	if (!old)
		return 1;
	t = *old;
	t.is_default = (t.is_default || a->is_default) && !a->no_default;
	t.is_read_only &= !a->claim;
	if (!take_access(&t, a, a->credentials))
		return EXIT_USAGE;
	if (a->claim)
		t.generation = MAX(t.generation + 1, nsec_now());
	/* At a new address, the old label is the proof that the objects are there. */
	if (a->claim && !moves && !tier_run_task(n, &t, TIER_LABEL))
		return 1;
	if ((moves || a->claim || a->credentials) && !tier_run_everywhere(n, &t, TIER_VERIFY))
		return 1;
	r = tier_order_set(n, &t, a->cold_after_s);
	if (r == -EBUSY)
		print_error("cfs tier: %s is being removed: to keep it, run cfs fs set FILESYSTEM "
			    "tier=%s\n",
			    t.name, t.name);
	else if (r < 0)
		cli_explain("tier", n, r);
	else
		printf("%s is changed\n", t.name);
	return r < 0;
}
