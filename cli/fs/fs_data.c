/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the verbs of cfs fs do with the account of a filesystem's bytes: tell it, and wait for it.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/lib/integrity.h"
#include "cli/lib/units.h"
#include "cluster/config/config_stripe.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "fs/snapshot/table.h"
#include "wire/snapshot.h"

enum {
	LOOK_MS = 250,
	SHOW_MS = 1000,
	/* A wait fails when no byte has moved for so long: with a known obstacle, and without. */
	STUCK_MS = 30000,
	IDLE_MS = 600000,
};

void fs_data_describe(const struct data_report *report, char ret_text[FS_LINE_MAX])
{
	const struct data_account *a = &report->account;
	const uint64_t lacking = data_account_below(a, report->due);
	char size[UNITS_LEN], faults[DATA_FAULTS_LEN];

	*ret_text = '\0';
	if (report->err)
		snprintf(ret_text, FS_LINE_MAX, "its spread data is unknown, because its server %s",
			 integrity_err_text(report->err));
	else if (a->missing)
		snprintf(ret_text, FS_LINE_MAX, "%s of its data is MISSING: see cfs status",
			 units_size(a->missing, size));
	else if (a->unserved)
		snprintf(ret_text, FS_LINE_MAX, "%s of its data is NOT SERVED: see cfs status",
			 units_size(a->unserved, size));
	else if (lacking)
		snprintf(ret_text, FS_LINE_MAX, "%s of its data has fewer than %u replicas",
			 units_size(lacking, size), report->due);
	else if (a->short_of_shards)
		snprintf(ret_text, FS_LINE_MAX, "%s of its coded data lacks shards: %s",
			 units_size(a->short_of_shards, size), data_report_faults(a, faults));
	else if (data_account_leaving(a))
		snprintf(ret_text, FS_LINE_MAX, "%s of its data still has to move",
			 units_size(data_account_leaving(a), size));
}

/* ---- waiting ---- */

/* NULL: none is known. */
static const char *obstacle_of(const struct data_report *report)
{
	if (report->err)
		return "its server does not answer";
	if (report->account.unserved)
		return "a data volume is not served";
	return report->move_error ? strerror(report->move_error) : NULL;
}

static void print_left(const char *name, const struct data_account *a)
{
	char size[UNITS_LEN];

	if (a->volumes.leaving)
		printf("%s: %s still on data volumes that it has to leave\n", name,
		       units_size(a->volumes.leaving, size));
	if (a->tiers.leaving)
		printf("%s: %s still in a tier that it has to leave\n", name,
		       units_size(a->tiers.leaving, size));
	fflush(stdout);
}

/* The leader turns auto into on by itself. */
static bool has_same_settings(const struct config_fs *fs, const struct config_fs *wanted)
{
	return fs && fs->copies == wanted->copies && fs->tier == wanted->tier &&
	       fs->storage[STORAGE_CODE] == wanted->storage[STORAGE_CODE] &&
	       (fs->spread == wanted->spread || wanted->spread == SPREAD_AUTO);
}

static bool await_moves(struct cli_node *n, const struct config_fs *wanted,
			struct data_report *report)
{
	const uint64_t version = n->config->version;
	uint64_t left = 0, shown = 0, moved_ms = monotonic_ms(), shown_ms = 0;

	for (;; poll(NULL, 0, LOOK_MS), fs_refresh(n)) {
		const struct config_fs *fs = config_fs_by_id(n->config, wanted->id);
		const char *obstacle;

		if (!has_same_settings(fs, wanted)) {
			print_error("cfs fs: another command has destroyed %s or changed its "
				    "settings: see cfs fs list\n",
				    wanted->name);
			return false;
		}
		if (!data_report_ask(n, fs, report) && report->version >= version) {
			if (data_account_leaving(&report->account) != left)
				moved_ms = monotonic_ms();
			left = data_account_leaving(&report->account);
			if (!left)
				return true;
		}
		if (left != shown && monotonic_ms() >= shown_ms + SHOW_MS) {
			print_left(fs->name, &report->account);
			shown = left;
			shown_ms = monotonic_ms();
		}
		obstacle = obstacle_of(report);
		if (monotonic_ms() > moved_ms + (obstacle ? STUCK_MS : IDLE_MS)) {
			print_error(
				"cfs fs: %s has its new settings, but its data does not follow: "
				"%s. Its server keeps trying: see cfs status, or go back to "
				"the former settings\n",
				fs->name, obstacle ?: "nothing has moved for ten minutes");
			return false;
		}
	}
}

/* Replicas on nodes that are down or full are not waited for. */
static bool is_catching_up(const struct placement *p, const struct config_fs *volume,
			   const void *account)
{
	if (!data_account_at(account, volume->id).bytes ||
	    replicas_ready(p->c, volume) >= placement_due(p, volume))
		return false;
	for (const uint32_t *id = volume->members; id < volume->members + volume->nr_members; id++)
		if (!config_fs_in_sync(volume, *id) && node_is_up(p->c, *id) &&
		    !config_node_by_id(p->c, *id)->disk_full)
			return true;
	return false;
}

int fs_data_wait(struct cli_node *n, uint32_t id, bool needs_replicas)
{
	const int r = fs_refresh(n);
	const struct config_fs *fs = config_fs_by_id(n->config, id);
	struct config_fs wanted;
	char size[UNITS_LEN];
	uint64_t lacking;
	DATA_REPORT(report);

	if (r < 0)
		cli_explain("fs", n, r);
	if (r < 0 || !fs)
		return r < 0;
	wanted = *fs;
	if (!await_moves(n, &wanted, &report))
		return 1;
	if (!needs_replicas || !data_account_below(&report.account, report.due))
		return 0;
	fs_wait(n, &(struct fs_wait){ is_catching_up, &report.account });
	if (!await_moves(n, &wanted, &report))
		return 1;
	lacking = data_account_below(&report.account, report.due);
	if (lacking)
		print_error("cfs fs: %s has its new settings, but %s of its data has fewer than %u "
			    "replicas until nodes or disks return: see cfs status\n",
			    wanted.name, units_size(lacking, size), report.due);
	return lacking > 0;
}

/* ---- what a command would remove ---- */

void fs_data_print_users(const struct cli_node *n, const struct data_reports *all,
			 const struct config_fs *volume)
{
	char size[UNITS_LEN];

	for (size_t i = 0; i < all->nr; i++) {
		const uint64_t bytes =
			data_account_at(&all->v[i].account, config_volume_place(volume)).bytes;

		if (bytes || all->v[i].err)
			printf("  %s holds %s of filesystem %s.\n", volume->name,
			       bytes ? units_size(bytes, size) : "an unknown part",
			       n->config->fs[i].name);
	}
	fflush(stdout);
}

int fs_data_name_snapshots(const struct cli_node *n, const struct config_fs *fs,
			   char ret_text[FS_LINE_MAX])
{
	enum { NAMED_MAX = 4 };
	const struct msg_snapshot_control_req req = { fs->id, fs->epoch, SNAPSHOT_LIST, "" };
	_cleanup_free_ struct msg_snapshot_control_rep *rep = NULL;
	int nr = 0, nr_held = 0, len = 0, r;
	struct snapshot_table table;

	if (n->config->level < SNAPSHOT_LEVEL)
		return 0;
	if (!node_is_up(n->config, fs->server))
		return -EHOSTDOWN;
	r = cli_ask_node(n, config_node_by_id(n->config, fs->server), PORT_FILES,
			 MSG_snapshot_control, &req, FS_ASK_MS, &rep);
	if (!r)
		r = snapshot_table_decode(rep->table, &table);
	if (r)
		return r;
	for (const struct snapshot *s = table.all; s < table.all + table.nr; s++) {
		if (!snapshot_is_listed(s))
			continue;
		nr_held += !!(s->flags & SNAPSHOT_HELD);
		if (nr++ < NAMED_MAX)
			len += sprintf(ret_text + len, "%s%s", len ? ", " : "", s->name);
	}
	if (nr > NAMED_MAX)
		len += sprintf(ret_text + len, " and %d more", nr - NAMED_MAX);
	if (nr_held)
		sprintf(ret_text + len, "; held: %d", nr_held);
	return nr;
}
