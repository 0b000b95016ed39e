/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs backup restore. It overwrites no file. A filesystem that has the backup's snapshot counts as
 * restored, so the command can be repeated after any failure.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/backup.h"
#include "cli/backup/catalog.h"
#include "cli/backup/quotas.h"
#include "cli/backup/settings.h"
#include "cli/fs/fs.h"
#include "cli/lib/mounted.h"
#include "cli/lib/units.h"
#include "cli/snapshot/snapshot.h"
#include "common/cleanup.h"
#include "common/escape.h"

struct restorer {
	struct cli_node *node;
	const struct backup_args *args;
	const char *name, *snapshot;
	const json_t *filesystems, *guids; /* the second has only that of the backup */
	const struct config *old;
	char top[2 * PATH_MAX];
};

/* ---- choosing the backup ---- */

/* NULL after a message. */
static const json_t *choose(const struct backup_args *a, const json_t *rows)
{
	const json_t *chosen = NULL, *row;
	size_t i;

	json_array_foreach(rows, i, row) {
		if (a->snapshot && !field_is(row, "snapshot", a->snapshot))
			continue;
		if (chosen && !field_is(row, "name", field_text(chosen, "name"))) {
			print_error(
				"cfs backup: %s has the backups of several clusters, such as %s "
				"and %s: choose with --name\n",
				a->site.host, field_text(chosen, "name"), field_text(row, "name"));
			return NULL;
		}
		chosen = row;
	}
	if (json_is_true(json_object_get(chosen, "complete")))
		return chosen;
	if (chosen)
		print_error("cfs backup: the backup %s at %s has lost a snapshot or a filesystem: "
			    "see cfs backup list, and choose another with --snapshot\n",
			    field_text(chosen, "snapshot"), a->site.host);
	else
		print_error("cfs backup: %s has no %sbackup: see cfs backup list %s\n",
			    a->site.host, a->name || a->snapshot ? "such " : "", a->site.host);
	return NULL;
}

/* The backup as in the catalog, with its "name". NULL after a message. */
static json_t *fetch(const struct backup_args *a)
{
	SITE_SCOPE(site, a->site);
	json_auto_t *list = site_ask(&site,
				     json_pack("{ss ss}", "action", "list", "name", a->name ?: ""));
	const json_t *row = list ? choose(a, json_object_get(list, "backups")) : NULL;
	json_t *backup;

	if (!row)
		return NULL;
	backup = site_ask(&site,
			  json_pack("{ss ss ss}", "action", "read", "name", field_text(row, "name"),
				    "guid", field_text(row, "guid")));
	json_object_set(backup, "name", json_object_get(row, "name"));
	return backup;
}

/* ---- checks ---- */

/* A whole stream has no base. One that has a base is somebody else's receive or rollback. */
static bool is_half_received(const struct link *l)
{
	return l->table.mode == SNAPSHOT_RESTORING && !l->table.base;
}

static bool may_fill(const struct restorer *rs, const char *fs)
{
	LINK_SCOPE(l);
	int r;

	if (link_open(rs->node, fs, &l) < 0)
		return false;
	r = catalog_find(&l->table, rs->guids) || is_half_received(l) ? 0 : catalog_has_files(l);
	if (r > 0)
		print_error("cfs backup: the filesystem %s has files that are not from the backup "
			    "%s: restore into a new cluster\n",
			    fs, rs->snapshot);
	return !r;
}

static bool check(struct restorer *rs)
{
	const struct config *c = rs->node->config;
	const json_t *entry;
	size_t i;

	if (rs->old->cluster_id == c->cluster_id) {
		print_error("cfs backup: the backup is of this cluster: restore it into a new one, "
			    "or copy files from /cluster" CATALOG_TOP "/%s at %s\n",
			    rs->name, rs->args->site.host);
		return false;
	}
	if (rs->old->level > c->level) {
		print_error("cfs backup: the backup needs cluster level %u: run cfs upgrade\n",
			    rs->old->level);
		return false;
	}
	if (mounted_top("root", rs->top) < 0) {
		print_error("cfs backup: the cluster is not mounted on this machine: run cfs up\n");
		return false;
	}
	json_array_foreach(rs->filesystems, i, entry) {
		const char *name = field_text(entry, "name");

		if (!config_fs_by_name(rs->old, name)) {
			print_error("cfs backup: the backup has no settings for %s: choose another "
				    "with --snapshot\n",
				    name);
			return false;
		}
		if (config_fs_by_name(rs->node->config, name) &&
		    !json_is_true(json_object_get(entry, "external")) && !may_fill(rs, name))
			return false;
	}
	return true;
}

/* ---- one filesystem ---- */

/* The stream of the parent has an empty directory in its place. */
static bool attach(struct restorer *rs, const struct config_fs *old, const json_t *entry)
{
	const struct config_shared *shared = config_shared_by_fs(rs->old, old->id);
	struct fs_args a = { (char *[]){ (char *)old->name }, 1 };
	_cleanup_free_ char *at = NULL, *copy = NULL;
	const char *parent;
	char path[PATH_MAX];
	struct stat st;
	int status;

	if (!mounted_path(old->name, path))
		return true;
	if (asprintf(&at, "%s%s", rs->top, field_text(entry, "path")) < 0)
		abort();
	unescape(at + strlen(rs->top));
	a.at = at;
	copy = strdup(at);
	parent = copy ? dirname(copy) : at;
	if (stat(parent, &st) || (rmdir(at) && errno != ENOENT)) {
		print_error(
			"cfs backup: the filesystem %s cannot be attached at %s: %s: clear that "
			"path, and repeat the command\n",
			old->name, ESCAPED_PATH(at), strerror(errno));
		return false;
	}
	if (shared)
		a.share = (struct cmd_fs_share){ .source = shared->source,
						 .options = shared->options,
						 .before = shared->before,
						 .after = shared->after };
	status = fs_create(rs->node, &a);
	utimensat(AT_FDCWD, parent, (struct timespec[]){ st.st_atim, st.st_mtim }, 0);
	return !status;
}

static bool receive(const struct restorer *rs, struct link *l)
{
	char copy[CONFIG_NAME_MAX];
	int r;

	printf("%s: receiving all files\n", l->name);
	if (!catalog_copy_name(rs->name, l->name, copy) ||
	    !site_transfer(&rs->args->site, SITE_HOMEWARD, SITE_WORDS("send", copy, rs->snapshot),
			   SITE_WORDS("receive", l->name))) {
		print_error("cfs backup: %s was not restored: remove the cause, and repeat the "
			    "command\n",
			    l->name);
		return false;
	}
	r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_LIST });
	return r >= 0 || !link_explain(l, "", r);
}

static bool restore_files(struct restorer *rs, const struct config_fs *old)
{
	const struct snapshot *s;
	LINK_SCOPE(l);
	int r = 0;

	if (link_open(rs->node, old->name, &l) < 0)
		return false;
	if (catalog_find(&l->table, rs->guids))
		printf("%s: its files were restored before\n", l->name);
	else if (!settings_restore_fs(rs->node, old) || !receive(rs, l))
		return false;
	if (l->table.mode == SNAPSHOT_RESTORING && l->table.base) {
		print_error("cfs backup: a receive or a rollback of %s is unfinished: run cfs "
			    "snapshot rollback %s %s, and repeat the command\n",
			    l->name, l->name, rs->snapshot);
		return false;
	}
	/* A receive takes its snapshot when the files are complete, even if it then fails. */
	s = catalog_find(&l->table, rs->guids);
	if (is_half_received(l) ||
	    (s && l->table.base == s->id && l->table.mode == SNAPSHOT_RECEIVED))
		r = link_control(l, (struct msg_snapshot_control_req){
					    .action = SNAPSHOT_MAKE_WRITABLE });
	return r >= 0 || !link_explain(l, "", r);
}

static bool restore_schedule(struct restorer *rs, const char *fs, const json_t *counts)
{
	struct msg_snapshot_control_req req = { .action = SNAPSHOT_SCHEDULE,
						.keep.n = SNAPSHOT_PERIODS };
	json_auto_t *present = NULL;
	LINK_SCOPE(l);
	int r;

	if (link_open(rs->node, fs, &l) < 0)
		return false;
	/* Replacing a schedule could remove snapshots. */
	present = schedule_json(&l->table);
	if (schedule_is_on(present) || !schedule_is_on(counts))
		return true;
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		req.keep.v[i] = (uint32_t)field_count(counts, snapshot_period_names[i]);
	r = link_control(l, req);
	return r >= 0 || !link_explain(l, "", r);
}

/* ---- all of it ---- */

/* Nothing may use the files before they are all back, so a failure here ends the command. */
static bool restore_filesystems(struct restorer *rs)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(rs->filesystems, i, entry) {
		const struct config_fs *old = config_fs_by_name(rs->old, field_text(entry, "name"));

		if (old->copies && (!attach(rs, old, entry) || !restore_files(rs, old)))
			return false;
	}
	return true;
}

static bool restore_rest(struct restorer *rs)
{
	const json_t *entry;
	bool is_good = true;
	size_t i;

	json_array_foreach(rs->filesystems, i, entry) {
		const struct config_fs *old = config_fs_by_name(rs->old, field_text(entry, "name"));

		if (old->copies) {
			is_good &= quotas_restore(old->name, json_object_get(entry, "quotas"));
			is_good &= restore_schedule(rs, old->name,
						    json_object_get(entry, "schedule"));
		} else if (!rs->args->files_only) {
			is_good &= attach(rs, old, entry);
		}
	}
	fs_refresh(rs->node);
	return (rs->args->files_only || settings_restore(rs->node, rs->old)) && is_good;
}

int backup_restore(struct cli_node *n, const struct backup_args *a)
{
	json_auto_t *backup = fetch(a);
	const json_t *settings = json_object_get(backup, "settings");
	_cleanup_config_ const struct config *old = backup ? settings_load(settings) : NULL;
	json_auto_t *guids = json_pack("{sb}", field_text(backup, "guid"), true);
	struct restorer rs = { n,
			       a,
			       field_text(backup, "name"),
			       field_text(backup, "snapshot"),
			       json_object_get(backup, "filesystems"),
			       guids,
			       old };
	char date[UNITS_LEN];

	if (!old || !check(&rs))
		return 1;
	printf("Restoring the backup %s of %s\n", rs.snapshot,
	       units_date((time_t)field_integer(backup, "created"), true, date));
	if (!restore_filesystems(&rs))
		return 1;
	if (!restore_rest(&rs)) {
		print_error("cfs backup: all files are restored, but not all settings\n");
		return 1;
	}
	settings_tell_rest(settings);
	puts(a->files_only ? "All filesystems are restored, with their quotas and schedules." :
			     "All filesystems and settings are restored.");
	return 0;
}
