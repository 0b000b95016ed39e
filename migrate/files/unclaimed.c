/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/unclaimed.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file_tree.h"
#include "common/text_file.h"

/* Has a directory for each job, with a base. */
#define NOTES_DIR "/run/cfs/unclaimed"

int unclaimed_store(const char *job, const struct wire_origin *user, struct private_file *files)
{
	const char *path = PATH_JOIN(NOTES_DIR, job);
	_cleanup_close_ int dir = -1;

	mkdir(NOTES_DIR, 0700);
	dir = mkdir(path, 0700) ? -1 : open(path, O_PATH | O_CLOEXEC);
	return dir < 0 ? -errno : private_base_write(dir, user, files);
}

void unclaimed_take(const char *job, struct private_base *ret)
{
	const char *path = PATH_JOIN(NOTES_DIR, job);
	_cleanup_close_ int dir = open(path, O_PATH | O_CLOEXEC);

	private_base_open(dir, ret);
	file_remove_tree(path);
}

/* The highest directory above F that was brought back too, or else F. */
static struct wire_pfile *top_of(struct private_file *files, struct wire_pfile *f)
{
	char above[PATH_MAX];

	while (private_parent(f->path, above) && private_find(files, above))
		f = private_find(files, above);
	return f;
}

/* Leaves a mark only on the tops of the trees that are wholly unused. */
static void mark_unused(int root, struct private_file *files)
{
	PRIVATE_FOREACH(files, e)
		e->f.mark = 1;
	PRIVATE_FOREACH(files, e) {
		struct private_version now;

		if (private_look(root, e->f.path, &now) || now.f.ino != e->f.ino ||
		    now.f.ctime != e->f.ctime || private_was_read(root, e->f.path))
			top_of(files, &e->f)->mark = 0;
	}
}

static int add_with_parents(int root, struct private_file **table, const char *path)
{
	struct private_version v;
	char above[PATH_MAX];
	int r = 0;

	for (; path && !r && !private_find(*table, path);
	     path = private_parent(path, above) ? above : NULL)
		r = private_look(root, path, &v) ?: private_set(table, &v.f);
	return r;
}

bool unclaimed_remove(struct private_base *list, char *ret_text, size_t size)
{
	_cleanup_close_ int root = private_root(getpid());
	_cleanup_files_ struct private_file *kept = NULL;
	const char *first = NULL;
	char dir[PATH_MAX];
	unsigned nr = 0;

	private_sort(&list->files);
	mark_unused(root, list->files);
	PRIVATE_FOREACH(list->files, e) {
		if (!top_of(list->files, &e->f)->mark)
			continue;
		if (add_with_parents(root, &kept, e->f.path))
			return false;
		first = first ?: e->f.path;
		nr++;
	}
	if (!nr || private_keep(root, &kept, PRIVATE_KEEP_DIR, &list->origin, dir))
		return false;
	FOREACH_BACKWARDS(list->files, e)
		if (top_of(list->files, &e->f)->mark)
			private_unlink(root, e->f.path, S_ISDIR(e->f.mode) ? AT_REMOVEDIR : 0);
	format_line(
		ret_text, size,
		"the restart had brought back /%.400s%s, which the process has not used and may "
		"not have made: if you need %s, see %s",
		first, nr > 1 ? " and other files" : "", nr > 1 ? "them" : "it", dir);
	return true;
}
