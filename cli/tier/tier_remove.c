/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs tier remove. The key goes with the tier, so every filesystem's primary must have seen the
 * removal, and then have neither objects nor garbage there. A primary forgets garbage only when
 * the object's new place is durable. Nothing is deleted in the bucket until the removal is final.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cli/lib/bar.h"
#include "cli/lib/removal.h"
#include "cli/lib/units.h"
#include "cli/status/tiers.h"
#include "cli/status/fit.h"
#include "cli/tier/tier.h"
#include "cli/tier/tier_input.h"
#include "common/clock.h"
#include "common/escape.h"

enum { LOOK_MS = 500, LINE_MS = 10000, STALL_MS = 30000 };

struct progress {
	uint64_t most, bytes, garbage;
	uint64_t changed_ms, printed_ms;
};

static void show_progress(struct progress *p, const struct tier_usage *u)
{
	const char *what = u->bytes ? "bringing objects back" : "releasing objects";
	const uint64_t left = u->bytes ?: u->garbage;
	char size[UNITS_LEN];

	if (u->bytes != p->bytes || u->garbage != p->garbage)
		p->changed_ms = monotonic_ms();
	p->bytes = u->bytes;
	p->garbage = u->garbage;
	p->most = MAX(p->most, left);
	if (!left)
		return;
	bar_show(what, p->most - left, left, "");
	if (!bar_is_wanted() && monotonic_ms() >= p->printed_ms + LINE_MS) {
		fprintf(stderr, "%s: %s left\n", what, units_size(left, size));
		p->printed_ms = monotonic_ms();
	}
}

/* False: nothing is known to be wrong. */
static bool explain_stall(const struct cli_node *n, const char *name, const struct tier_usage *u)
{
	json_auto_t *problems = tiers_ask_problems(n, n->config, NULL);
	const char *problem = field_text(problems, name);

	if (!*problem && !u->unknown && !u->failing)
		return false;
	bar_clear();
	if (u->unknown)
		print_error("cfs tier: the filesystem %s does not answer: see cfs status\n",
			    u->unknown->name);
	else if (*problem)
		print_error("cfs tier: %s\n", problem);
	else if (u->error == EIO || u->error == ENOENT)
		print_error("cfs tier: objects of %s are damaged or missing: delete the files and "
			    "snapshots that cannot be read\n",
			    u->failing->name);
	else
		print_error("cfs tier: objects of %s cannot come back: %s\n", u->failing->name,
			    strerror(u->error));
	print_error("cfs tier: %s stays, and the nodes keep trying: repeat the command later\n",
		    name);
	return true;
}

/* Keeps T up to date. 0: it is empty; 1: the reason was given; -EAGAIN: it is in use; -errno. */
static int wait_until_empty(struct cli_node *n, struct config_tier *t)
{
	struct progress p = { .changed_ms = monotonic_ms() };
	struct tier_usage usages[CONFIG_TIERS_MAX];

	for (;; uv_sleep(LOOK_MS)) {
		const int r = cli_refresh(n, TIER_ASK_MS);
		const struct config_tier *current = config_tier_by_id(n->config, t->id);
		const bool is_stalled = monotonic_ms() >= p.changed_ms + STALL_MS;
		const struct tier_usage *u;

		if (!r && !current)
			return 0;
		/* There may be an election, or the node that has answered is behind. */
		if (r < 0 || !current->removal) {
			if (is_stalled || (!r && t->removal))
				return r ?: -EAGAIN;
			continue;
		}
		*t = *current;
		tier_ask_usages(n, t->removal, usages);
		u = &usages[current - n->config->tiers];
		if (!u->unknown && !u->bytes && !u->garbage)
			return 0;
		show_progress(&p, u);
		if (is_stalled && explain_stall(n, t->name, u))
			return 1;
	}
}

static int begin_removal(const struct cli_node *n, struct config_tier *t, bool keeps_objects)
{
	const int r = cli_order(n, CMD_tier_empty, &(struct cmd_tier_empty){ t->id });

	t->is_default = false;
	t->is_read_only |= keeps_objects;
	return r < 0 || !keeps_objects ? r : tier_order_set(n, t, 0);
}

/* No file loses data, and emptying the folder is what the command is for. So scripts are not asked.
 */
static bool announce(const struct cli_node *n, const struct config_tier *t,
		     const struct tier_args *a)
{
	struct tier_usage usages[CONFIG_TIERS_MAX];
	const struct tier_usage *u = &usages[t - n->config->tiers];
	char folder[TIER_FOLDER_MAX], size[UNITS_LEN];

	tier_ask_usages(n, 0, usages);
	if (u->bytes)
		printf("%s: %s of data return to the cluster\n", t->name,
		       units_size(u->bytes, size));
	if (a->force || t->is_read_only)
		return true;
	printf("%s: the removal ends by deleting all objects in s3://%s/%s", t->name, t->bucket,
	       config_tier_folder(t, folder));
	if (u->bytes + u->garbage)
		printf(" (at least %s)", units_size(u->bytes + u->garbage, size));
	printf("\nEarlier backups of state directories then lack that data. With --force the "
	       "objects stay.\n");
	fflush(stdout);
	return a->yes || a->no_wait || !isatty(STDIN_FILENO) || cli_confirm("tier", "", t->name);
}

/* After the removal the cluster has no credentials for another try. */
static bool can_purge(const struct cli_node *n, const struct config_tier *t)
{
	if (tier_run_task(n, t, TIER_FIND))
		return true;
	print_error("cfs tier: %s stays: repeat the command later, or use --force\n", t->name);
	return false;
}

/* Returns the exit status. */
static int purge(const struct cli_node *n, const struct config_tier *t)
{
	char folder[TIER_FOLDER_MAX];

	config_tier_folder(t, folder);
	fflush(stdout);
	if (t->is_read_only || !tier_run_task(n, t, TIER_PURGE)) {
		printf("This cluster no longer needs what is left in s3://%s/%s\n", t->bucket,
		       folder);
		return !t->is_read_only;
	}
	if (tier_is_versioned(n, t))
		print_error(
			"cfs tier: the bucket is versioned, and still stores the deleted objects: "
			"expire the noncurrent versions in s3://%s/%s\n",
			t->bucket, folder);
	return 0;
}

static bool data_fits(const struct cli_node *n, const struct config_tier *t)
{
	FIT_CHANGE(change, n->config);

	fit_change_apply(&change, CMD_tier_empty, &(struct cmd_tier_empty){ t->id });
	return fit_prepare("tier", n, &change);
}

int tier_remove(struct cli_node *n, const struct tier_args *a)
{
	const struct config_tier *found = tier_find("tier", n->config, a->name);
	struct config_tier t;
	int r;

	if (!found || !data_fits(n, found) || !announce(n, found, a))
		return 1;
	t = *found;
	r = begin_removal(n, &t, a->force);
	if (!r && a->no_wait) {
		printf("%s is being emptied: to finish, run cfs tier remove %s\n", t.name, t.name);
		return 0;
	}
	r = r ?: wait_until_empty(n, &t);
	t.is_read_only |= a->force;
	if (!r && !t.is_read_only && !can_purge(n, &t))
		return 1;
	r = r ?: cli_order(n, CMD_tier_remove, &(struct cmd_tier_remove){ t.id, t.removal });
	bar_clear();
	if (r == -EAGAIN)
		print_error("cfs tier: %s stays, because a filesystem uses it again\n", t.name);
	else if (r < 0)
		cli_explain("tier", n, r);
	if (r)
		return 1;
	printf("%s is removed\n", t.name);
	return purge(n, &t);
}
