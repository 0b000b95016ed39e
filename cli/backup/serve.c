/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs backup serve: the second site's part. A request that fails ends the program. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/backup.h"
#include "cli/backup/catalog.h"
#include "cli/fs/fs.h"
#include "cli/lib/mounted.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/text_file.h"

/* No filesystem's name begins with a dot. */
#define CATALOG_FILE ".catalog"
#define LOCK_FILE ".lock"

#define REFUSE(fmt, ...) print_error("cfs backup: at the second site, " fmt "\n", ##__VA_ARGS__)

enum { CATALOG_BYTES_MAX = 1 << 30 };

struct server {
	struct cli_node *node;
	char top[2 * PATH_MAX];
	/* Of the backups that were selected last. */
	char name[CONFIG_NAME_MAX], dir[PATH_MAX];
	json_t *catalog; /* NULL: there is none yet */
	int lock; /* -1 before the request "begin" */
};

/* ---- the catalog ---- */

/* Backups have secrets and set-user-ID programs, and root restores whatever it finds there. */
static bool is_private(const char *dir)
{
	struct stat st;

	if (lstat(dir, &st) || (S_ISDIR(st.st_mode) && !st.st_uid && !(st.st_mode & 077)))
		return true;
	REFUSE("%s is not a directory that only root can enter: move it away, or correct its "
	       "owner and mode",
	       dir);
	return false;
}

static bool find_top(struct server *s)
{
	if (mounted_top("root", s->top) < 0 || strlen(s->top) > PATH_MAX / 2) {
		REFUSE("the cluster is not mounted: run cfs up there");
		return false;
	}
	memcpy(s->top + strlen(s->top), CATALOG_TOP, sizeof(CATALOG_TOP));
	return is_private(s->top);
}

static bool select_name(struct server *s, const char *name)
{
	if (!catalog_name_is_good(name)) {
		REFUSE("'%s' is no name of backups", name);
		return false;
	}
	memcpy(s->name, name, strlen(name) + 1);
	path_join_into(s->dir, s->top, name);
	return true;
}

static bool load_catalog(struct server *s)
{
	_cleanup_free_ char *text = NULL;
	size_t len = 0;
	const int r = file_load(s->dir, CATALOG_FILE, CATALOG_BYTES_MAX, &text, &len);

	json_decref(s->catalog);
	s->catalog = r < 0 ? NULL : json_loadb(text, len, 0, NULL);
	if (r == -ENOENT || (field_count(s->catalog, "format") == CATALOG_FORMAT &&
			     catalog_name_is_good(field_text(s->catalog, "prefix"))))
		return true;
	REFUSE("%s/" CATALOG_FILE " cannot be read: %s", s->dir,
	       r < 0 ? strerror(-r) : "it is damaged, or of a newer version of CFS");
	return false;
}

static bool store_catalog(const struct server *s)
{
	_cleanup_free_ char *text = json_dumps(s->catalog, JSON_COMPACT);
	const int r = text ? file_replace(s->dir, CATALOG_FILE, text, strlen(text), 0600) : -ENOMEM;

	if (r < 0)
		REFUSE("%s/" CATALOG_FILE " cannot be written: %s", s->dir, strerror(-r));
	return r >= 0;
}

static json_t *backups_of(const struct server *s)
{
	return json_object_get(s->catalog, "backups");
}

/* ---- the copies of the filesystems ---- */

/* 1, 0 if there is none, or -errno after a message. */
static int open_copy(const struct server *s, const char *fs, struct link **ret_link)
{
	char copy[CONFIG_NAME_MAX];

	if (!catalog_copy_name(s->name, fs, copy))
		return -ENAMETOOLONG;
	if (!config_fs_by_name(s->node->config, copy))
		return 0;
	return link_open(s->node, copy, ret_link) ?: 1;
}

/* 1, 0, or -errno after a message. KNOWN collects the guids of each filesystem. */
static int is_complete(const struct server *s, const json_t *backup, json_t *known)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(backup, "filesystems"), i, entry) {
		const char *fs = field_text(entry, "name");
		LINK_SCOPE(l);
		int r;

		if (json_is_true(json_object_get(entry, "external")))
			continue;
		r = json_object_get(known, fs) ? 0 : open_copy(s, fs, &l);
		if (r < 0)
			return r;
		if (r)
			json_object_set_new(known, fs, catalog_guids_in(&l->table));
		if (!json_object_get(json_object_get(known, fs), field_text(backup, "guid")))
			return 0;
	}
	return 1;
}

/* Appends the selected backups to ROWS, without their settings. */
static bool summarize(const struct server *s, json_t *rows)
{
	json_auto_t *known = json_object();
	const json_t *backup, *entry;
	size_t i, j;

	json_array_foreach(backups_of(s), i, backup) {
		const int r = is_complete(s, backup, known);
		json_t *names;

		if (r < 0)
			return false;
		names = json_array();
		json_array_foreach(json_object_get(backup, "filesystems"), j, entry)
			json_array_append(names, json_object_get(entry, "name"));
		json_array_append_new(rows,
				      json_pack("{ss ss sI ss ss sb so}", "name", s->name,
						"snapshot", field_text(backup, "snapshot"),
						"created", field_integer(backup, "created"), "guid",
						field_text(backup, "guid"), "cluster_id",
						field_text(backup, "cluster_id"), "complete", r,
						"filesystems", names));
	}
	return true;
}

static bool is_needed(const struct server *s, const char *fs)
{
	const json_t *backup, *entry;
	size_t i, j;

	json_array_foreach(backups_of(s), i, backup)
		json_array_foreach(json_object_get(backup, "filesystems"), j, entry)
			if (field_is(entry, "name", fs))
				return true;
	return false;
}

static bool prune(const struct server *s, struct link *l)
{
	json_auto_t *kept = catalog_guids(backups_of(s));

	return catalog_prune(l, field_text(s->catalog, "prefix"), kept);
}

/* What stays after a failure goes with the next backup. */
static void prune_all(const struct server *s)
{
	_cleanup_dir_ DIR *dir = opendir(s->dir);

	DIR_FOREACH(dir, e) {
		LINK_SCOPE(l);

		if (e->d_name[0] == '.' || open_copy(s, e->d_name, &l) <= 0)
			continue;
		prune(s, l);
		if (!is_needed(s, e->d_name))
			print_error("cfs backup: warning: no backup needs the filesystem %s at the "
				    "second site any more: run cfs fs destroy --force %s there\n",
				    l->name, l->name);
	}
}

/* ---- requests ---- */

static int is_name(const struct dirent *e)
{
	return catalog_name_is_good(e->d_name);
}

static json_t *answer_list(struct server *s, const json_t *request)
{
	json_auto_t *rows = json_array();
	struct dirent **names = NULL;
	const int nr = scandir(s->top, &names, is_name, alphasort);
	bool is_good = nr >= 0 || errno == ENOENT;

	if (!is_good)
		REFUSE("%s cannot be read: %s", s->top, strerror(errno));
	for (int i = 0; i < nr; i++) {
		const char *name = names[i]->d_name;

		if (is_good && (!*field_text(request, "name") || field_is(request, "name", name)))
			is_good = select_name(s, name) && load_catalog(s) && summarize(s, rows);
		free(names[i]);
	}
	free((void *)names);
	return is_good ? json_pack("{sO}", "backups", rows) : NULL;
}

static json_t *answer_read(struct server *s, const json_t *request)
{
	json_t *backup;
	size_t i;

	if (!select_name(s, field_text(request, "name")) || !load_catalog(s))
		return NULL;
	json_array_foreach(backups_of(s), i, backup)
		if (field_is(backup, "guid", field_text(request, "guid")))
			return json_incref(backup);
	REFUSE("that backup has just been removed: repeat the command");
	return NULL;
}

static bool take_lock(struct server *s)
{
	if ((!mkdir(s->top, 0700) || errno == EEXIST) && (!mkdir(s->dir, 0700) || errno == EEXIST))
		s->lock = open(PATH_JOIN(s->dir, LOCK_FILE), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (s->lock >= 0 && !flock(s->lock, LOCK_EX | LOCK_NB))
		return is_private(s->top);
	if (errno == EWOULDBLOCK)
		REFUSE("another cfs backup send is writing the backups %s: wait for it or, if its "
		       "cluster has died, end the program cfs backup serve there",
		       s->name);
	else
		REFUSE("%s cannot be written: %s", s->dir, strerror(errno));
	return false;
}

static json_t *answer_begin(struct server *s, const json_t *request)
{
	json_auto_t *rows = json_array();

	if (field_is(request, "cluster_id", ID_TEXT(s->node->config->cluster_id))) {
		print_error("cfs backup: that host is a node of this cluster: name a node of "
			    "another one\n");
		return NULL;
	}
	if (!select_name(s, field_text(request, "name")) || !take_lock(s) || !load_catalog(s))
		return NULL;
	if (!s->catalog) {
		s->catalog = json_pack("{si so s[]}", "format", CATALOG_FORMAT, "prefix",
				       json_sprintf("backup-%.6s-", ID_TEXT(primary_link_random())),
				       "backups");
		if (!store_catalog(s))
			return NULL;
	}
	if (!summarize(s, rows))
		return NULL;
	return json_pack("{ss sO}", "prefix", field_text(s->catalog, "prefix"), "backups", rows);
}

static json_t *answer_prepare(struct server *s, const json_t *request)
{
	const char *fs = field_text(request, "filesystem");
	char copy[CONFIG_NAME_MAX], at[PATH_MAX];
	LINK_SCOPE(l);
	int r;

	if (!catalog_copy_name(s->name, fs, copy))
		return NULL;
	/* If this cluster was restored, it has an empty directory in the place of each copy. */
	path_join_into(at, s->dir, fs);
	if (!config_fs_by_name(s->node->config, copy))
		rmdir(at);
	if (fs_create(s->node, &(struct fs_args){ (char *[]){ copy }, 1, .at = at }) ||
	    link_open(s->node, copy, &l) < 0)
		return NULL;
	r = l->table.mode == SNAPSHOT_WRITABLE ? catalog_has_files(l) : 0;
	if (r > 0)
		REFUSE("the filesystem %s is writable, and may be in use: destroy it there, or "
		       "choose another --name",
		       copy);
	return !r && prune(s, l) ? json_pack("{so}", "guids", catalog_guids_in(&l->table)) : NULL;
}

static json_t *answer_commit(struct server *s, const json_t *request)
{
	json_auto_t *known = json_object();
	json_t *backup = json_object_get(request, "backup");
	const int r = is_complete(s, backup, known);

	if (!r)
		REFUSE("a snapshot of the new backup is missing: repeat the command");
	if (r <= 0 || json_array_append(backups_of(s), backup))
		return NULL;
	while (json_array_size(backups_of(s)) > (field_count(request, "keep") ?: 1))
		json_array_remove(backups_of(s), 0);
	if (!store_catalog(s))
		return NULL;
	prune_all(s);
	return json_pack("{sI}", "kept", (json_int_t)json_array_size(backups_of(s)));
}

static const struct action {
	const char *name;
	json_t *(*answer)(struct server *s, const json_t *request);
	bool needs_lock; /* the others must come before "begin" */
} actions[] = {
	{ "list", answer_list, false },	   { "read", answer_read, false },
	{ "begin", answer_begin, false },  { "prepare", answer_prepare, true },
	{ "commit", answer_commit, true },
};

static json_t *answer(struct server *s, const json_t *request)
{
	for (const struct action *a = actions; a < actions + ARRAY_LEN(actions); a++) {
		if (field_count(request, "format") != CATALOG_FORMAT ||
		    !field_is(request, "action", a->name) || a->needs_lock != (s->lock >= 0))
			continue;
		fs_refresh(s->node);
		return a->answer(s, request);
	}
	REFUSE("the request is not understood: install the same version of CFS at both sites");
	return NULL;
}

static void release(struct server *s)
{
	json_decref(s->catalog);
	if (s->lock >= 0)
		close(s->lock);
}

json_t *backup_list_own(struct cli_node *n)
{
	__attribute__((cleanup(release))) struct server s = { .node = n, .lock = -1 };

	return find_top(&s) ? answer_list(&s, NULL) : NULL;
}

int backup_serve(struct cli_node *n)
{
	__attribute__((cleanup(release))) struct server s = { .node = n, .lock = -1 };
	_cleanup_close_ int replies = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);

	/* What fs_create() prints must not get among the replies. */
	if (!freopen("/dev/null", "w", stdout) || !find_top(&s))
		return 1;
	for (;;) {
		json_auto_t *request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL);
		json_auto_t *reply = request || !feof(stdin) ? answer(&s, request) : NULL;
		_cleanup_free_ char *text = reply ? json_dumps(reply, JSON_COMPACT) : NULL;

		if (!text || dprintf(replies, "%s", text) < 0)
			return request || !feof(stdin);
	}
}
