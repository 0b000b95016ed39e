/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs tier add and set. Nothing enters the configuration before the nodes have tested it. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "cli/lib/args.h"
#include "cli/lib/removal.h"
#include "cli/lib/units.h"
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
	char why[CREDENTIALS_WHY_MAX];

	if (!accepts(fault ?: config_tier_fault(t)))
		return false;
	if (!credentials || tier_input_credentials(&t->access, credentials, a->profile, why))
		return accepts(config_tier_fault(t));
	print_error("cfs tier: cannot read the credentials: %s\n", why);
	return false;
}

static const char *obstacle_to_options(const struct config *c, const struct tier_args *a)
{
	if (c->level >= CONFIG_GRACE_LEVEL)
		return NULL;
	if (a->has_grace)
		return "--grace needs cluster level 10: run cfs upgrade";
	return a->compress ? "--compress needs cluster level 10: run cfs upgrade" : NULL;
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
	tier_print_grace(t);
	if (tier_is_versioned(n, t))
		print_error(
			"cfs tier: the bucket %s is versioned, so deleting objects frees no space: "
			"give it a lifecycle rule that expires noncurrent versions\n",
			t->bucket);
	for (int ms = 0; ms < TIER_ASK_MS && !cli_refresh(n, TIER_ASK_MS); ms += 50, uv_sleep(50)) {
		if (config_tier_by_id(n->config, t->id)) {
			print_effects(n->config, t);
			return;
		}
	}
}

/* Sets the id of T. Below level 10, taking over as the default needs a second order. */
static int order_add(const struct cli_node *n, struct config_tier *t)
{
	const bool needs_second = t->is_default && config_tier_default(n->config) &&
				  n->config->level < CONFIG_GRACE_LEVEL;
	struct wire_writer w = { 0 };
	sigset_t all, before;
	int r;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, needs_second ? &all : NULL, &before);
	config_tier_encode(&w, t);
	r = w.err ?: cli_order(n, CMD_tier_add, &(struct cmd_tier_add){ wire_blob_of(&w) });
	wire_writer_release(&w);
	t->id = (uint32_t)r;
	if (r >= 0 && needs_second) {
		r = tier_order_set(n, t, 0);
		if (r < 0)
			print_error("cfs tier: %s is added, but is not the default: run cfs tier "
				    "set %s --default\n",
				    t->name, t->name);
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
	return r;
}

int tier_add(struct cli_node *n, const struct tier_args *a)
{
	struct config_tier t = { .access = { .key_id = "?", .secret = "?" },
				 .has_grace = a->has_grace,
				 .grace_s = a->grace_s,
				 .compresses = !a->no_compress &&
					       n->config->level >= CONFIG_GRACE_LEVEL,
				 .cold_after_s = a->cold_after_s,
				 .generation = nsec_now() };
	int r;

	if (!accepts(obstacle_to_adding(n->config, a->name) ?: obstacle_to_options(n->config, a)))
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
	r = cli_refresh(n, TIER_ASK_MS);
	t.is_default = a->is_default || (!a->no_default && !config_tier_default(n->config));
	r = r ?: order_add(n, &t);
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

/* ---- set ---- */

static bool changes_address(const struct tier_args *a)
{
	return a->endpoint || a->region || a->virtual_host;
}

/* With a grace time, another copy of the cluster can still claim the tier back and lose nothing. */
static bool announce_claim(const struct cli_node *n, const struct config_tier *t,
			   const struct tier_args *a)
{
	const uint32_t grace_s = a->has_grace ? a->grace_s : config_tier_grace_s(t);
	char folder[TIER_FOLDER_MAX], size[UNITS_LEN], time[UNITS_LEN];
	struct tier_usage usages[CONFIG_TIERS_MAX];

	tier_ask_usages(n, 0, usages);
	printf("The claim lets this cluster delete from s3://%s/%s, %s%s:\n"
	       "  %s of objects that its files no longer need\n"
	       "  all objects that other copies of the cluster have stored since they parted\n",
	       t->bucket, config_tier_folder(t, folder),
	       grace_s ? "after the grace time of " : "at once",
	       grace_s ? units_time(grace_s, time) : "",
	       units_size(usages[t - n->config->tiers].garbage, size));
	return grace_s || a->yes || cli_confirm("tier", "", t->name);
}

static bool test_change(const struct cli_node *n, const struct config_tier *old,
			const struct config_tier *t, const struct tier_args *a)
{
	/* At a new address, the old label is the proof that the objects are there. */
	if (a->claim)
		return (changes_address(a) || tier_run_task(n, t, TIER_LABEL)) &&
		       tier_run_everywhere(n, t, TIER_VERIFY);
	if (!changes_address(a) && !a->credentials)
		return true;
	if (!tier_run_everywhere(n, t, TIER_FIND))
		return false;
	if (tier_run_everywhere(n, t, TIER_VERIFY))
		return true;
	/* A full bucket takes no test object, and its data must stay readable. */
	if (tier_passes_test(n, old))
		return false;
	print_error("cfs tier: the new settings are accepted, because they can read the tier and "
		    "the old ones fail the test too\n");
	return true;
}

/* Others may have changed the tier while this command waited for its input and tests. */
static struct config_tier merge_named(struct config_tier t, const struct config_tier *tested,
				      const struct tier_args *a)
{
	const struct tier_access keys = a->credentials ? tested->access : t.access;

	if (changes_address(a))
		t.access = tested->access;
	memcpy(t.access.key_id, keys.key_id, sizeof(keys.key_id));
	memcpy(t.access.secret, keys.secret, sizeof(keys.secret));
	t.is_default = (t.is_default || a->is_default) && !a->no_default;
	t.is_read_only &= !a->claim;
	t.compresses = (t.compresses || a->compress) && !a->no_compress;
	t.generation = tested->generation;
	t.has_grace = a->has_grace;
	t.grace_s = a->grace_s;
	return t;
}

static void print_cold_after(const struct config *before, const struct config_tier *t,
			     uint32_t seconds)
{
	char time[UNITS_LEN], old_time[UNITS_LEN];

	printf("%s: data moves there after %s without use\n", t->name, units_time(seconds, time));
	for (const struct config_fs *fs = before->fs; fs < before->fs + before->nr_fs; fs++) {
		const uint32_t old_s = fs->cold_after_s ?: CONFIG_COLD_AFTER_S;

		if (fs->tier == t->id && old_s != seconds)
			printf("%s: cold-after changes from %s to %s\n", fs->name,
			       units_time(old_s, old_time), time);
	}
}

static void print_changes(const struct config *before, const struct config_tier *t,
			  const struct tier_args *a)
{
	const struct config_tier *old = config_tier_by_id(before, t->id),
				 *old_default = config_tier_default(before);
	char time[UNITS_LEN];

	printf("%s is changed\n", t->name);
	if (changes_address(a))
		printf("%s: the endpoint is %s and the region %s, with the bucket's name in the "
		       "%s\n",
		       t->name, t->access.endpoint, t->access.region,
		       t->access.is_virtual_host ? "host" : "path");
	if (old->access.is_virtual_host && !t->access.is_virtual_host)
		printf("%s: the new endpoint has turned --virtual-host off\n", t->name);
	if (a->credentials)
		printf("%s: the credentials are replaced\n", t->name);
	if (a->cold_after_s)
		print_cold_after(before, t, a->cold_after_s);
	if (a->has_grace)
		tier_print_grace(t);
	if (a->has_grace && a->grace_s < config_tier_grace_s(old))
		printf("%s: the grace time was %s; objects that have waited longer than the new "
		       "one will be deleted\n",
		       t->name, units_time(config_tier_grace_s(old), time));
	if (a->compress || a->no_compress)
		printf("%s: new objects are %s\n", t->name,
		       t->compresses ? "compressed where that pays" : "not compressed");
	if (a->is_default || a->no_default)
		printf("%s: new filesystems %s this tier\n", t->name,
		       t->is_default ? "use" : "do not use");
	if (a->is_default && old_default && old_default != old)
		printf("%s: is no longer the default\n", old_default->name);
	if (a->claim)
		printf("%s: only this cluster writes and deletes there now\n", t->name);
}

static int commit_change(struct cli_node *n, const struct config_tier *tested,
			 const struct tier_args *a)
{
	int r = cli_refresh(n, TIER_ASK_MS);
	const struct config_tier *current = config_tier_by_id(n->config, tested->id);
	struct config_tier t;

	if (r < 0 || !current)
		return r ?: -ENOENT;
	t = merge_named(*current, tested, a);
	r = tier_order_set(n, &t, a->cold_after_s);
	if (!r)
		print_changes(n->config, &t, a);
	return r;
}

int tier_set(struct cli_node *n, const struct tier_args *a)
{
	const struct config_tier *old = tier_find("tier", n->config, a->name);
	struct config_tier t;
	int r;

	if (!old || !accepts(obstacle_to_options(n->config, a)))
		return 1;
	t = *old;
	t.is_read_only &= !a->claim;
	if (!take_access(&t, a, a->credentials))
		return EXIT_USAGE;
	if (a->claim && !announce_claim(n, old, a))
		return 1;
	if (a->claim)
		t.generation = MAX(t.generation + 1, nsec_now());
	if (!test_change(n, old, &t, a))
		return 1;
	r = commit_change(n, &t, a);
	if (r == -EBUSY)
		print_error("cfs tier: %s is being removed: to keep it, run cfs fs set FILESYSTEM "
			    "tier=%s\n",
			    t.name, t.name);
	else if (r == -ENOENT)
		print_error("cfs tier: %s has been removed meanwhile\n", t.name);
	else if (r < 0)
		cli_explain("tier", n, r);
	return r < 0;
}
