/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/events/hook_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"

enum { LINKS_MAX = 40 };

#define WRITABLE "its group or others can write to it; run chmod go-w"

struct walk {
	char done[PATH_MAX]; /* checked, and without links; "" is the root directory */
	char rest[PATH_MAX];
	struct stat st; /* of `done` */
	unsigned nr_links;
};

static bool is_writable(const struct stat *st)
{
	return !S_ISLNK(st->st_mode) && (st->st_mode & (S_IWGRP | S_IWOTH));
}

/* The functions of the walk return NULL, or what is wrong with w->done. */
static const char *inspect(struct walk *w)
{
	if (lstat(w->done[0] ? w->done : "/", &w->st) < 0)
		return strerror(errno);
	if (w->st.st_uid != 0)
		return "root does not own it; run chown -h root";
	if (is_writable(&w->st) && !(S_ISDIR(w->st.st_mode) && (w->st.st_mode & S_ISVTX)))
		return WRITABLE;
	return NULL;
}

static const char *follow_link(struct walk *w, size_t parent_len)
{
	char target[PATH_MAX];
	ssize_t len = readlink(w->done, target, sizeof(target));
	size_t rest_size = strlen(w->rest) + 1;

	if (len < 0)
		return strerror(errno);
	if (++w->nr_links > LINKS_MAX)
		return strerror(ELOOP);
	if ((size_t)len + rest_size > sizeof(w->rest))
		return strerror(ENAMETOOLONG);
	memmove(w->rest + len, w->rest, rest_size);
	memcpy(w->rest, target, (size_t)len);
	w->done[w->rest[0] == '/' ? 0 : parent_len] = '\0';
	return inspect(w);
}

static const char *descend(struct walk *w)
{
	const char *name = w->rest + strspn(w->rest, "/"), *problem;
	size_t len = strcspn(name, "/"), parent_len = strlen(w->done);
	bool parent_is_sticky = is_writable(&w->st);

	if (parent_len + len + 2 > sizeof(w->done))
		return strerror(ENAMETOOLONG);
	w->done[parent_len] = '/';
	*(char *)mempcpy(w->done + parent_len + 1, name, len) = '\0';
	memmove(w->rest, name + len, strlen(name + len) + 1);
	problem = inspect(w);
	if (problem)
		return problem;
	/* A user can put root's file into a directory like /tmp, but not root's directory. */
	if (parent_is_sticky && !S_ISDIR(w->st.st_mode))
		return "other users can write to its directory; move it";
	return S_ISLNK(w->st.st_mode) ? follow_link(w, parent_len) : NULL;
}

bool hook_path_is_trusted(const char *path, mode_t type, char ret_reason[HOOK_REASON_MAX])
{
	struct walk w = { 0 };
	const char *problem = strlen(path) < sizeof(w.rest) ? inspect(&w) : strerror(ENAMETOOLONG);

	snprintf(w.rest, sizeof(w.rest), "%s", path);
	while (!problem && w.rest[0])
		problem = descend(&w);
	if (!problem && (w.st.st_mode & S_IFMT) != type)
		problem = type == S_IFDIR ? "it is not a directory" : "it is not a regular file";
	if (!problem && is_writable(&w.st))
		problem = WRITABLE;
	if (problem && !strcmp(w.done, path))
		format_line(ret_reason, HOOK_REASON_MAX, "%s", problem);
	else if (problem)
		format_line(ret_reason, HOOK_REASON_MAX, "%s: %s", w.done[0] ? w.done : "/",
			    problem);
	return !problem;
}

static bool is_backup(const char *name)
{
	static const char *const patterns[] = { ".*",	    "*~",      "#*#",
						"*.bak",    "*.orig",  "*.disabled",
						"*.dpkg-*", "*.ucf-*", "*.rpm*" };

	for (size_t i = 0; i < ARRAY_LEN(patterns); i++)
		if (fnmatch(patterns[i], name, 0) == 0)
			return true;
	return false;
}

bool hook_may_run(const char *path, char ret_reason[HOOK_REASON_MAX])
{
	const char *problem = NULL;

	if (is_backup(basename(path)))
		problem = "it has the name of a hidden or backup file; rename or remove it";
	else if (!hook_path_is_trusted(path, S_IFREG, ret_reason))
		return false;
	else if (access(path, X_OK) < 0)
		problem = "it is not executable; run chmod +x";
	if (problem)
		snprintf(ret_reason, HOOK_REASON_MAX, "%s", problem);
	return !problem;
}

bool hooks_may_exist(const char *event)
{
	struct open_how how = {
		.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
		.resolve = RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV,
	};
	_cleanup_close_ int etc = open("/etc", O_PATH | O_DIRECTORY | O_CLOEXEC);
	_cleanup_dir_ DIR *dir = NULL;
	char path[64];
	int fd;

	snprintf(path, sizeof(path), HOOKS_BELOW_ETC "/%s", event);
	fd = (int)syscall(SYS_openat2, etc, path, &how, sizeof(how));
	if (fd < 0)
		return errno != ENOENT;
	dir = dir_from_fd(fd);
	return !dir || dir_next(dir);
}
