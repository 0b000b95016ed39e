/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs backup send. The backup exists only after its last request, "commit". */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/backup/backup.h"
#include "cli/backup/catalog.h"
#include "cli/backup/quotas.h"
#include "cli/backup/settings.h"
#include "cli/lib/mounted.h"
#include "cli/snapshot/snapshot.h"
#include "common/escape.h"
#include "common/text_file.h"

struct sender {
	struct cli_node *node;
	const struct backup_args *args;
	struct site *site;
	const char *name, *prefix;
	const json_t *earlier; /* the backups that the site has */
	json_t *filesystems; /* as in the catalog */
	json_t *bases; /* for each filesystem that has one, the snapshot that both sites have */
	char snapshot[SNAPSHOT_NAME_MAX + 1];
	uint64_t guid;
	time_t time;
};

/* ---- what is sent ---- */

/* Parents come first, and so do their paths. A filesystem without a path gets one. */
static bool add_filesystem(json_t *list, const struct config_fs *fs)
{
	char path[PATH_MAX], escaped[ESCAPE_SIZE(PATH_MAX)];
	const int r = mounted_path(fs->name, path);
	size_t at = json_array_size(list);

	if (r == -ENODATA) {
		snprintf(path, sizeof(path), "/%s.detached", fs->name);
	} else if (r < 0) {
		print_error("cfs backup: the path of the filesystem %s cannot be found: %s\n",
			    fs->name,
			    r == -ENODEV ? "mount the cluster on this machine" : "see cfs status");
		return false;
	}
	/* Two sites that back each other up would otherwise send their copies to and fro. */
	if (path_is_within(path, CATALOG_TOP))
		return true;
	escape(path, strlen(path), ESCAPE_WORD, escaped, sizeof(escaped));
	while (at && strcmp(field_text(json_array_get(list, at - 1), "path"), escaped) > 0)
		at--;
	return !json_array_insert_new(list, at,
				      json_pack("{ss ss sb}", "name", fs->name, "path", escaped,
						"external", !fs->copies));
}

/* NULL after a message. */
static json_t *list_filesystems(const struct config *c)
{
	json_auto_t *list = json_array();

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (!fs->is_data && !add_filesystem(list, fs))
			return NULL;
	return json_incref(list);
}

/* Calls STEP for each filesystem that has files of its own, until it fails. */
static bool for_each(struct sender *s,
		     bool (*step)(struct sender *s, struct link *l, json_t *entry))
{
	json_t *entry;
	size_t i;

	json_array_foreach(s->filesystems, i, entry) {
		LINK_SCOPE(l);

		if (!json_is_true(json_object_get(entry, "external")) &&
		    (link_open(s->node, field_text(entry, "name"), &l) < 0 || !step(s, l, entry)))
			return false;
	}
	return true;
}

/* ---- before the snapshots ---- */

/* A new cluster of the same name must not push out the backups from which it could be restored. */
static bool owns_backups(const struct sender *s)
{
	const char *owner = field_text(catalog_newest(s->earlier), "cluster_id");
	json_auto_t *guids = json_object();
	const json_t *backup;
	LINK_SCOPE(root);
	size_t i;

	if (!*owner || !strcmp(owner, ID_TEXT(s->node->config->cluster_id)))
		return true;
	json_array_foreach(s->earlier, i, backup)
		if (field_is(backup, "cluster_id", owner))
			json_object_set_new(guids, field_text(backup, "guid"), json_true());
	if (link_open(s->node, "root", &root) < 0)
		return false;
	if (catalog_find(&root->table, guids))
		return true;
	print_error("cfs backup: the backups %s at %s are those of another cluster: restore them "
		    "first, or choose another --name\n",
		    s->name, s->args->site.host);
	return false;
}

static bool is_name_taken(const struct sender *s, const struct link *l)
{
	const json_t *backup;
	size_t i;

	json_array_foreach(s->earlier, i, backup)
		if (field_is(backup, "snapshot", s->snapshot))
			return true;
	return snapshot_by_name(&l->table, s->snapshot);
}

static void choose_name(struct sender *s, const struct link *l)
{
	char date[sizeof("2026-01-31-040000")];
	const time_t now = time(NULL);

	strftime(date, sizeof(date), "%Y-%m-%d-%H%M%S", gmtime_r(&now, &(struct tm){ 0 }));
	for (unsigned n = 1; !*s->snapshot || is_name_taken(s, l); n++)
		snprintf(s->snapshot, sizeof(s->snapshot), n > 1 ? "%s%s.%u" : "%s%s", s->prefix,
			 date, n);
}

/* Finds the base, and removes the snapshots of attempts that have failed. */
static bool prepare(struct sender *s, struct link *l, json_t *entry)
{
	json_auto_t *kept = catalog_guids(s->earlier);
	json_auto_t *reply = site_ask(s->site, json_pack("{ss ss}", "action", "prepare",
							 "filesystem", field_text(entry, "name")));
	const struct snapshot *base = catalog_find(&l->table, json_object_get(reply, "guids"));

	if (base) {
		json_object_set_new(s->bases, l->name, json_string(base->name));
		json_object_set_new(kept, ID_TEXT(base->guid), json_true());
	}
	choose_name(s, l);
	return reply && catalog_prune(l, s->prefix, kept);
}

/* ---- the backup ---- */

static bool take_snapshot(struct sender *s, struct link *l, json_t *entry)
{
	const struct msg_snapshot_control_req req = { .name = s->snapshot, .guid = s->guid };
	uint32_t id;
	const int r = link_create(l, req, &id);

	if (r < 0)
		return !link_explain(l, s->snapshot, r);
	return !json_object_set_new(entry, "schedule", schedule_json(&l->table));
}

static bool take_quotas(struct sender *s, struct link *l, json_t *entry)
{
	(void)s;
	return !json_object_set_new(entry, "quotas", quotas_save(l->name));
}

/* The paths must be those that the snapshots have. */
static bool take_snapshots(struct sender *s, const struct config *c)
{
	json_auto_t *before = list_filesystems(c);
	json_auto_t *after = NULL;

	json_decref(s->filesystems);
	s->filesystems = json_deep_copy(before);
	s->time = time(NULL);
	if (!before || !for_each(s, take_snapshot))
		return false;
	after = list_filesystems(c);
	if (after && !json_equal(before, after))
		print_error("cfs backup: a filesystem has just got another path: repeat the "
			    "command\n");
	return json_equal(before, after) && for_each(s, take_quotas);
}

static bool transfer(struct sender *s, struct link *l, json_t *entry)
{
	const char *base = field_text(s->bases, l->name);
	char copy[CONFIG_NAME_MAX];

	(void)entry;
	if (!catalog_copy_name(s->name, l->name, copy))
		return false;
	printf("%s: sending %s%s\n", l->name, *base ? "the changes since " : "all files", base);
	if (site_transfer(&s->args->site, SITE_OUTWARD,
			  SITE_WORDS("send", l->name, s->snapshot, *base ? "--since" : NULL, base),
			  SITE_WORDS("receive", copy, "--force")))
		return true;
	print_error("cfs backup: %s was not sent, so there is no new backup: remove the cause, and "
		    "repeat the command\n",
		    l->name);
	return false;
}

/* The next backup needs only the newest snapshot. What stays after a failure goes then. */
static bool tidy(struct sender *s, struct link *l, json_t *entry)
{
	json_auto_t *kept = json_pack("{sb}", ID_TEXT(s->guid), true);

	(void)entry;
	catalog_prune(l, s->prefix, kept);
	return true;
}

static bool commit(struct sender *s, const struct config *c)
{
	json_t *backup = json_pack("{ss ss sI ss sO so}", "snapshot", s->snapshot, "guid",
				   ID_TEXT(s->guid), "created", (json_int_t)s->time, "cluster_id",
				   ID_TEXT(c->cluster_id), "filesystems", s->filesystems,
				   "settings", settings_save(c));
	json_auto_t *reply =
		site_ask(s->site, json_pack("{ss so si}", "action", "commit", "backup", backup,
					    "keep", (int)(s->args->keep ?: BACKUP_KEEP_DEFAULT)));

	if (!reply)
		return false;
	for_each(s, tidy);
	printf("%s has the backup %s, and keeps %zu in all\n", s->args->site.host, s->snapshot,
	       (size_t)field_count(reply, "kept"));
	return true;
}

int backup_send(struct cli_node *n, const struct backup_args *a)
{
	_cleanup_config_ const struct config *c = config_ref(n->config);
	SITE_SCOPE(site, a->site);
	json_auto_t *bases = json_object();
	json_auto_t *begun = NULL;
	struct sender s = {
		n, a, &site, a->name ?: c->name, .bases = bases, .guid = primary_link_random()
	};
	bool is_good;

	if (!catalog_name_is_good(s.name)) {
		print_error("cfs backup: the cluster's name %s cannot name backups: give --name "
			    "with letters, digits, _ and -\n",
			    s.name);
		return 1;
	}
	s.filesystems = list_filesystems(c);
	if (s.filesystems)
		begun = site_ask(&site, json_pack("{ss ss ss}", "action", "begin", "name", s.name,
						  "cluster_id", ID_TEXT(c->cluster_id)));
	s.prefix = field_text(begun, "prefix");
	s.earlier = json_object_get(begun, "backups");
	is_good = *s.prefix && owns_backups(&s) && for_each(&s, prepare) && take_snapshots(&s, c) &&
		  for_each(&s, transfer) && commit(&s, c);
	json_decref(s.filesystems);
	return !is_good;
}
