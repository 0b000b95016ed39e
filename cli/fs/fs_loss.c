/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs acknowledge-loss */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/lib/bar.h"
#include "cli/lib/integrity.h"
#include "cli/lib/units.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { ATTEMPTS = 50, ATTEMPTS_PER_TIMEOUT = 10 };

/* Waits for a failover to end, and for a slow disk. */
static int ask_server(struct cli_node *n, struct integrity *it)
{
	for (int i = 0; i < ATTEMPTS; i++) {
		int r = integrity_ask(n, n->config, NULL, it, 1);

		if (r < 0)
			return it->err = r;
		if (it->err == -ETIMEDOUT)
			i += ATTEMPTS_PER_TIMEOUT;
		else if (it->err != -EAGAIN && it->err != -EREMCHG)
			break;
		fs_pause();
		fs_refresh(n);
	}
	return it->err;
}

static void explain(const struct integrity *it)
{
	if (it->err == -ESTALE)
		print_error("cfs fs: filesystem %s has just lost more data: run cfs status, "
			    "then this command again\n",
			    it->name);
	else
		print_error("cfs fs: the loss of filesystem %s is not acknowledged, because its "
			    "server %s %s: run cfs status\n",
			    it->name, it->server, integrity_err_text(it->err));
}

/* A new primary knows nothing of the check, and is asked again. */
int fs_check_objects(struct cli_node *n, struct integrity *it)
{
	char line[BAR_LINE_MAX];

	for (;; uv_sleep(BAR_INTERVAL_MS)) {
		it->action = it->is_checking_objects ? SCRUB_QUERY : SCRUB_CHECK_OBJECTS;
		if (ask_server(n, it) < 0 || it->has_checked_objects)
			break;
		snprintf(line, sizeof(line), "%s: looking for missing parts of files", it->name);
		bar_show_line(line);
	}
	bar_clear();
	return it->err == -EINVAL ? 0 : it->err;
}

static bool check_user(struct cli_node *n, uint32_t fs)
{
	struct integrity it = { .fs = fs };
	const int r = fs_check_objects(n, &it);
	char size[UNITS_LEN];
	DATA_REPORT(data);

	if (r == -ENOENT)
		return true;
	if (r < 0)
		print_error("cfs fs: nothing is acknowledged: %s cannot be checked for missing "
			    "parts, because its server %s %s: run cfs status\n",
			    it.name, it.server, integrity_err_text(it.err));
	else if (!data_report_ask(n, config_fs_by_id(n->config, fs), &data) && data.account.missing)
		printf("%s still lacks %s of its data. Run cfs fs lost-files %s for the files.\n",
		       it.name, units_size(data.account.missing, size), it.name);
	return !r;
}

/*
 * A loss may have taken objects, or the rows that name them, and only the filesystems that use them
 * can tell. They must know before the report of the loss ends, or the status would be healthy.
 */
static bool check_users(struct cli_node *n, const struct integrity *losses, size_t nr)
{
	_cleanup_config_ const struct config *c = config_ref(n->config);
	DATA_REPORTS(data);

	if (c->nr_volumes_made && data_reports_ask(n, c, NULL, &data) < 0)
		abort();
	for (size_t i = 0; i < data.nr; i++) {
		bool is_affected = false;

		for (const struct integrity *it = losses; it < losses + nr; it++)
			is_affected |= it->is_data ?
					       data.v[i].err || data_account_at(&data.v[i].account,
										it->place)
									.bytes :
					       it->fs == c->fs[i].id;
		if (is_affected && !check_user(n, c->fs[i].id))
			return false;
	}
	return true;
}

static void tell_damage(const struct integrity *it)
{
	if (integrity_is_damaged(it))
		printf("The filesystem still has damage. Run cfs scrub %s for the files.\n",
		       it->name);
}

static int acknowledge(struct cli_node *n, struct integrity *it)
{
	const unsigned causes = it->loss.causes;

	it->action = SCRUB_ACKNOWLEDGE_LOSS;
	it->value = it->loss.number;
	if (ask_server(n, it) < 0) {
		explain(it);
		return 1;
	}
	printf("%s: acknowledged that %s\n", it->name, loss_cause_text(causes));
	tell_damage(it);
	return 0;
}

/* Of the filesystem or data volume ID, or with 0 of all data volumes. */
static int acknowledge_all(struct cli_node *n, uint32_t id)
{
	_cleanup_config_ const struct config *c = config_ref(n->config);
	_cleanup_free_ struct integrity *losses = calloc(c->nr_fs, sizeof(*losses));
	size_t nr = 0;
	int status = 0;

	if (!losses)
		abort();
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		struct integrity it = { .fs = fs->id };

		if (id ? fs->id != id : !fs->is_data)
			continue;
		if (ask_server(n, &it) < 0) {
			explain(&it);
			status = 1;
		} else if (it.loss.causes) {
			losses[nr++] = it;
		} else {
			if (id)
				printf("%s: there is no loss to acknowledge\n", it.name);
			tell_damage(&it);
		}
	}
	if (nr && !check_users(n, losses, nr))
		return 1;
	for (size_t i = 0; i < nr; i++)
		status |= acknowledge(n, &losses[i]);
	if (!status && !id)
		printf("No data volume has a loss that is not acknowledged.\n");
	return status;
}

int fs_acknowledge_loss(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = config_fs_by_name(n->config, a->words[0]);

	if (!strcmp(a->words[0], CONFIG_ALL_VOLUMES))
		return acknowledge_all(n, 0);
	if (!fs || !fs->is_data)
		fs = fs_find_own(n, a->words[0]);
	return fs ? acknowledge_all(n, fs->id) : 1;
}
