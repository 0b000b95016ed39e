/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/paths.h"

#include <string.h>

#include "wire/text.h"

int path_put_entry(struct wire_writer *out, enum path_kind kind, const char *name)
{
	text_put(out, &(char){ (char)kind }, 1);
	return text_put(out, name, strlen(name) + 1);
}

static bool is_below(const char *path, const char *dir)
{
	size_t len = strcmp(dir, "/") ? strlen(dir) : 0;

	return !strncmp(path, dir, len) && (path[len] == '/' || (len && !path[len]));
}

const char *path_cluster_mount(const struct mounts *mounts, const char *path)
{
	const struct mounts_entry *top = NULL;

	for (size_t i = 0; i < mounts->nr; i++) {
		const struct mounts_entry *m = &mounts->v[i];

		if (is_below(path, m->dir) && (!top || strlen(m->dir) >= strlen(top->dir)))
			top = m;
	}
	if (!top || !mounts_is_files(top->type, top->source) || strcmp(top->root, "/") != 0)
		return NULL;
	return top->dir;
}
