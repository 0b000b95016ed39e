/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/quota/quota_cluster.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/ask.h"

enum { LOOK_US = 50000, LOOKS_MAX = 200 };

/* ---- setting ---- */

/* Servers ask for their shares only in a cluster that has ever had such a limit. */
static int announce(void)
{
	_cleanup_node_ struct cli_node n = { 0 };
	int r = cli_node_load("quota", &n);

	if (r < 0)
		return r;
	r = cli_order(&n, CMD_cluster_quota, &(struct cmd_cluster_quota){ .on = true });
	if (r < 0)
		cli_explain("quota", &n, r);
	return r;
}

int quota_cluster_write(const char *line)
{
	int r = quota_write("root", line);

	if (r == -EOPNOTSUPP && announce() < 0)
		return -ENODEV;
	for (unsigned i = 0; r == -EOPNOTSUPP && i < LOOKS_MAX; i++) {
		usleep(LOOK_US);
		r = quota_write("root", line);
	}
	return r;
}

/* 1: some filesystem has not heard of the limit yet; 0; -errno. */
static int is_pending(const char *type, const char *id)
{
	const struct quota_line *l;
	struct quota_lines lines;
	int r = quota_read("root", &lines);

	if (r < 0)
		return r;
	l = quota_find(&lines, QUOTA_ALL_FS, type, id);
	r = l && l->is_pending;
	quota_lines_release(&lines);
	return r;
}

/* Reading all of them names the filesystem that has no server, and waits for it. */
int quota_cluster_read(const char *type, const char *id, struct quota_lines *ret_lines)
{
	int r;

	for (unsigned i = 0; (r = is_pending(type, id)) > 0 && i < LOOKS_MAX; i++) {
		if (i == LOOKS_MAX / 10 && !quota_read(NULL, ret_lines))
			quota_lines_release(ret_lines);
		usleep(LOOK_US);
	}
	if (r >= 0)
		r = quota_read(NULL, ret_lines);
	return r < 0 ? r : quota_cluster_sum(ret_lines, true);
}

/* ---- sums ---- */

static bool is_summed(const struct quota_line *l)
{
	return strcmp(l->type, "tree") && strcmp(l->id, "default");
}

/* That of the cluster is the first among those of one user or group. */
static int by_owner(const void *a, const void *b)
{
	const struct quota_line *x = a, *y = b;
	int r = strcmp(x->type, y->type);

	if (!r)
		r = strverscmp(x->id, y->id);
	return r ? r : strcmp(x->fs, y->fs);
}

static bool has_several(const struct quota_lines *lines)
{
	const char *fs = NULL;

	for (const struct quota_line *l = lines->of; l < lines->of + lines->nr; l++) {
		if (quota_is_of_cluster(l))
			continue;
		if (fs && strcmp(fs, l->fs))
			return true;
		fs = l->fs;
	}
	return false;
}

/* Adds up the lines from FIRST on that have its owner, and returns the index of the next one. */
static size_t add_up(const struct quota_lines *lines, size_t first, struct quota_line *sum)
{
	size_t i = first;

	sum->bytes.used = sum->files.used = 0;
	for (; i < lines->nr && !strcmp(lines->of[i].type, sum->type) && !strcmp(lines->of[i].id, sum->id); i++) {
		if (quota_is_of_cluster(&lines->of[i]))
			continue;
		sum->bytes.used += lines->of[i].bytes.used;
		sum->files.used += lines->of[i].files.used;
	}
	return i;
}

static int by_filesystem(const void *a, const void *b)
{
	const struct quota_line *x = a, *y = b;
	int r = strcmp(x->fs, y->fs);

	if (!r)
		r = strcmp(y->type, x->type);
	return r ? r : strverscmp(x->id, y->id);
}

int quota_cluster_sum(struct quota_lines *lines, bool always)
{
	bool for_all = always || has_several(lines);
	size_t nr = lines->nr;
	int r = 0;

	if (!nr)
		return 0;
	qsort(lines->of, nr, sizeof(*lines->of), by_owner);
	for (size_t i = 0, next; !r && i < nr; i = next) {
		struct quota_line *l = &lines->of[i];
		struct quota_line sum = { .fs = QUOTA_ALL_FS, .id = l->id, .bytes.grace_s = UINT64_MAX, .files.grace_s = UINT64_MAX };

		strcpy(sum.type, l->type);
		next = add_up(&(struct quota_lines){ .of = lines->of, .nr = nr }, i, quota_is_of_cluster(l) ? l : &sum);
		if (for_all && !quota_is_of_cluster(l) && is_summed(l))
			r = quota_add(lines, &sum);
	}
	qsort(lines->of, lines->nr, sizeof(*lines->of), by_filesystem);
	return r;
}
