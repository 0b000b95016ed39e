/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs fs does differently for a shared filesystem. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/drift.h"
#include "cli/fs/fs.h"
#include "cluster/local/shared.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/encoding/utf8.h"
#include "common/escape.h"

enum { MOUNT_MS = 30000 };

static bool check_text(const char *option, const char *text, size_t size)
{
	if (shared_has_secret(text))
		print_error("cfs fs: %s seems to hold a password or a key, which every node and "
			    "listing would show. Put the secret into a file that only root can "
			    "read, on each node, and name the file: credentials=FILE (CIFS), "
			    "secretfile=FILE (Ceph), mfspassfile=FILE (MooseFS)\n", option);
	else if (strlen(text) >= size || !utf8_is_valid(text, strlen(text)))
		print_error("cfs fs: %s must be at most %zu bytes of UTF-8: put the rest into a script or a file of settings\n", option, size - 1);
	else
		return true;
	return false;
}

/* Whoever can rename a directory above the place can have it unmounted on the other nodes, and at a moment that he chooses. */
static bool is_roots_way(int dir)
{
	_cleanup_close_ int at = dup(dir);
	struct stat first, st;

	if (fstat(at, &first) < 0)
		return false;
	for (st = first; st.st_dev == first.st_dev;) {
		_cleanup_close_ int below = TAKE_FD(at);
		ino_t ino = st.st_ino;

		if (st.st_uid || (st.st_mode & (S_IWGRP | S_IWOTH) && !(st.st_mode & S_ISVTX)))
			return false;
		at = openat(below, "..", O_PATH | O_CLOEXEC);
		if (fstat(at, &st) < 0)
			return false;
		if (st.st_ino == ino && st.st_dev == first.st_dev)
			break;
	}
	return true;
}

static bool check(const struct cmd_fs_share *what, int dir, const char *at)
{
	const struct config_shared *s = NULL;

	if (!check_text("--source", what->source, sizeof(s->source)) || !check_text("--options", what->options, sizeof(s->options)) ||
	    !check_text("--before", what->before, sizeof(s->before)) || !check_text("--after", what->after, sizeof(s->after)))
		return false;
	if (!shared_source_is_good(what->source))
		print_error("cfs fs: %s is not a valid --source: give a filesystem type and a "
			    "source for mount(8), such as nfs:server:/export or bind:/mnt/data\n",
			what->source);
	else if (!is_roots_way(dir))
		print_error("cfs fs: %s is below a directory in which users can rename: choose a path that only root can move, and let users "
				"make symbolic links to it\n", at);
	else
		return true;
	return false;
}

uint32_t fs_shared_record(const struct cli_node *n, const struct fs_args *a, const char *parent, int dir)
{
	struct cmd_fs_share cmd = a->share;
	int r;

	cmd.fs_name = a->words[0];
	cmd.parent = parent;
	if (!check(&cmd, dir, a->at))
		return 0;
	r = cli_order(n, CMD_fs_share, &cmd);
	if (r == -EEXIST)
		print_error("cfs fs: a filesystem %s exists already, with another definition: see cfs fs show %s\n", cmd.fs_name, cmd.fs_name);
	else if (r == -EADDRINUSE)
		print_error("cfs fs: %s is the source of another filesystem already: see cfs "
			    "status, and make a symbolic link to that filesystem\n", cmd.source);
	else if (r == -EMLINK)
		print_error("cfs fs: cannot create %s: a cluster has at most %d external filesystems\n", cmd.fs_name, CONFIG_SHARED_MAX);
	else if (r < 0)
		cli_explain("fs", n, r);
	return r < 0 ? 0 : (uint32_t)r;
}

int fs_shared_report(struct cli_node *n, const struct fs_args *a)
{
	const char *name = a->words[0];
	uint64_t end_ms = monotonic_ms() + MOUNT_MS;
	json_t *all = NULL, *shared;
	size_t nr_mounted;

	do {
		json_decref(all);
		fs_pause();
		fs_refresh(n);
		all = drift_ask(n, n->config);
		shared = json_object_get(all, name);
	} while ((!shared || drift_count(shared, SHARED_MOUNTING) || drift_count(shared, DRIFT_UNKNOWN)) && monotonic_ms() < end_ms);
	nr_mounted = drift_count(shared, SHARED_MOUNTED);
	printf("%s is at %s, mounted on %zu of %zu nodes\n", name, ESCAPED_PATH(a->at), nr_mounted, json_object_size(json_object_get(shared, "nodes")));
	drift_print(name, shared, SIZE_MAX);
	json_decref(all);
	fflush(stdout);
	if (!nr_mounted)
		print_error("cfs fs: %s was created, but no node has mounted it yet. The nodes "
			    "keep trying: repair the source, or run cfs fs destroy %s\n", name, name);
	return !nr_mounted;
}

void fs_shared_show(const struct cli_node *n, const struct config_fs *fs)
{
	static const char *const keys[] = { "source", "options", "before", "after" };
	json_t *all = drift_ask(n, n->config), *shared = json_object_get(all, fs->name);
	char buf[4096];

	puts("type     shared");
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		if (*shared_text(shared, keys[i]))
			printf("%-8s %s\n", keys[i], escape_name(shared_text(shared, keys[i]), buf, sizeof(buf)));
	printf("mounted  on %zu of %zu nodes\n", drift_count(shared, SHARED_MOUNTED), json_object_size(json_object_get(shared, "nodes")));
	drift_print(fs->name, shared, SIZE_MAX);
	json_decref(all);
}
