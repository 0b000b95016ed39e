/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs snapshot list for ordinary users. It reads .snapshots, so it shows only what they may see. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mounted.h"
#include "cli/lib/published.h"
#include "cli/snapshot/snapshot.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"

#define COLUMNS "%-34s %-12s %s\n"

/* The given directory; else the user's home, if it is in FS; else the top of FS. NULL: none. */
static char *choose_directory(const struct snapshot_args *a, const char *fs, const char *home_fs)
{
	char top[2 * PATH_MAX], *dir;
	struct stat st;

	if (!a->path && strcmp(fs, home_fs) != 0 && mounted_top(fs, top) < 0)
		return NULL;
	dir = realpath(a->path ?: !strcmp(fs, home_fs) ? getenv("HOME") ?: "" : top, NULL);
	if (dir && !stat(dir, &st) && !S_ISDIR(st.st_mode))
		*strrchr(dir, '/') = 0;
	return dir;
}

/* A real file of that name hides the snapshots, and only a real one is listed. */
static bool hides_snapshots(const char *path)
{
	_cleanup_dir_ DIR *dir = opendir(path);

	DIR_FOREACH(dir, entry)
		if (!strcmp(entry->d_name, SNAPSHOT_DIR_NAME))
			return true;
	return false;
}

/* 0 or -errno. */
static int add_snapshots(json_t *rows, const char *path, const char *only)
{
	char snapshots[PATH_MAX + sizeof(SNAPSHOT_DIR_NAME) + 1];
	_cleanup_dir_ DIR *dir = NULL;

	snprintf(snapshots, sizeof(snapshots), "%s/" SNAPSHOT_DIR_NAME, path);
	dir = opendir(snapshots);
	if (!dir)
		return errno == ENOENT ? 0 : -errno;
	if (hides_snapshots(path))
		return -EEXIST;
	DIR_FOREACH(dir, entry)
		if (!only || !strcmp(entry->d_name, only))
			json_array_append_new(rows,
					      json_pack("{ss so}", "name", entry->d_name, "path",
							json_sprintf("%s/%s",
								     ESCAPED_PATH(snapshots),
								     entry->d_name)));
	return 0;
}

/* ROW is of cfs fs list. False after a message. */
static bool add_filesystem(json_t *list, const json_t *row, const struct snapshot_args *a,
			   const char *home_fs)
{
	const char *fs = field_text(row, "name"), *only = a->nr_names ? a->names[0] : NULL;
	json_auto_t *rows = json_array();
	_cleanup_free_ char *dir = NULL;
	int r;

	if (json_is_true(json_object_get(row, "unserved"))) {
		print_error("cfs snapshot: filesystem %s is not served: see cfs status\n", fs);
		return false;
	}
	dir = choose_directory(a, fs, home_fs);
	r = dir ? add_snapshots(rows, dir, only) : -EACCES;
	/* Somebody else's filesystem is no failure, unless it was asked for. */
	if (r == -EACCES && !a->fs)
		return true;
	if (r < 0) {
		print_error(
			"cfs snapshot: filesystem %s: cannot list the snapshots of %s (%s): name "
			"a directory of your own in it\n",
			fs, dir ?: "its top",
			r == -EEXIST ? "a file has the name " SNAPSHOT_DIR_NAME : strerror(-r));
		return false;
	}
	if (only && !json_array_size(rows)) {
		print_error(
			"cfs snapshot: filesystem %s: no snapshot %s has %s; cfs snapshot list %s "
			"shows the names\n",
			fs, only, dir, fs);
		return false;
	}
	json_array_append_new(list, json_pack("{ss sO}", "name", fs, "snapshots", rows));
	return true;
}

static void print_list(const json_t *list)
{
	const json_t *fs, *row;
	size_t i, k, nr = 0;

	printf(COLUMNS, "SNAPSHOT", "FILESYSTEM", "PATH");
	json_array_foreach(list, i, fs) {
		nr += json_array_size(json_object_get(fs, "snapshots"));
		json_array_foreach(json_object_get(fs, "snapshots"), k, row)
			printf(COLUMNS, field_text(row, "name"), field_text(fs, "name"),
			       field_text(row, "path"));
	}
	puts(nr ? "\nEvery directory has its earlier states in " SNAPSHOT_DIR_NAME
		  ", which ls -a does not list." :
		  "\nThere is no snapshot that you can read. Only root takes snapshots.");
}

int snapshot_list_own(const struct snapshot_args *a)
{
	json_auto_t *report = published_fetch("snapshot"), *list = json_array();
	const json_t *rows = json_object_get(report, PUBLISHED_FS_JSON), *row;
	char home_fs[CONFIG_NAME_MAX] = "", control[PATH_MAX];
	size_t i, nr = 0, nr_failed = 0;

	if (!rows || mounted_control(control) < 0) {
		if (report)
			print_error("cfs snapshot: %s: see cfs status\n",
				    rows ? "the cluster is not mounted on this machine" :
					   "the cluster has no quorum now");
		return 1;
	}
	if (!a->path)
		mounted_fs(getenv("HOME") ?: "", home_fs);
	json_array_foreach(rows, i, row) {
		if (!field_is(row, "type", "cfs") || (a->fs && !field_is(row, "name", a->fs)))
			continue;
		nr++;
		nr_failed += !add_filesystem(list, row, a, home_fs);
	}
	if (a->fs && !nr)
		print_error(
			"cfs snapshot: CFS stores no filesystem %s; cfs fs list shows the names\n",
			a->fs);
	else if (a->json && !(a->fs && nr_failed))
		cli_print_json(json_pack("{sO}", "filesystems", list));
	else if (json_array_size(list) || !nr_failed)
		print_list(list);
	return !nr || nr_failed;
}
