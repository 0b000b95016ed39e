/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Usage and limits as the mount tells and takes them: /cluster/proc/cluster/cfs/NAME/quota. Says on stderr what went wrong. */
#ifndef CFS_CLI_QUOTA_FILE_H
#define CFS_CLI_QUOTA_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/config/config.h"

/* Of bytes, or of files. */
struct quota_sum {
	uint64_t soft, hard; /* what holds, whether its own or by default; 0: none */
	uint64_t used;
	uint64_t grace_s; /* UINT64_MAX: the soft limit is not exceeded */
};

/* A line about the whole cluster has this in the place of a filesystem. */
#define QUOTA_ALL_FS ""

struct quota_line {
	char fs[CONFIG_NAME_MAX];
	char type[8];
	char *id;   /* "default", a number, a tree's path in its filesystem or "-" */
	char *path; /* of a tree, as one would type it; NULL */
	struct quota_sum bytes, files;
	bool is_pending; /* Not all filesystems have heard of this limit for the cluster yet. */
};

static inline bool quota_is_of_cluster(const struct quota_line *l)
{
	return !*l->fs;
}

/* Of a tree below a directory that the caller may not list. Its id is a slash and its inode number. */
static inline bool quota_is_hidden(const struct quota_line *l)
{
	return *l->id == '/';
}

static inline bool quota_has_limits(const struct quota_line *l)
{
	return l->bytes.soft || l->bytes.hard || l->files.soft || l->files.hard;
}

struct quota_lines {
	struct quota_line *of;
	size_t nr;
	bool counting;	   /* what is there is still being counted, so sums are too small: */
	unsigned percent; /* at least so much of it is; 100: the server does not say */
	bool is_partial;  /* The server of some filesystem does not answer, which was said. */
};

/* Of the filesystem FS; NULL: of all. 0 or -errno. */
int quota_read(const char *fs, struct quota_lines *ret_lines);
/* The same, but of all filesystems it leaves out those whose server does not answer. */
int quota_read_answering(const char *fs, struct quota_lines *ret_lines);
void quota_lines_release(struct quota_lines *l);
/* Appends L with a copy of its id. 0 or -ENOMEM. */
int quota_add(struct quota_lines *lines, const struct quota_line *l);
/* Who has used nothing yet has no line: adds one where the defaults hold for him. 0 or -ENOMEM. */
int quota_add_unused(struct quota_lines *l, const char *type, const char *id);
/* NULL: there is none. */
const struct quota_line *quota_find(const struct quota_lines *l, const char *fs, const char *type, const char *id);
/* Writes one line to the file of FS. 0 or -errno, which the caller explains; -ENODEV: there is no such file, which was said. */
int quota_write(const char *fs, const char *line);
/* What quota-check of FS says, malloc'ed. 0 or -errno, which was explained. */
int quota_read_check(const char *fs, char **ret_text);
/* Which filesystem DIR is in, and where, as the file has it. 0 or -errno. */
int quota_locate(const char *dir, char ret_fs[CONFIG_NAME_MAX], char ret_path[4 * PATH_MAX]);
/* The caller knows the path DIR. Gives their names to the hidden trees on that path. */
void quota_name_hidden(struct quota_lines *l, const char *dir);

#endif
