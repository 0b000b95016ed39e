/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/goto_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/text_file.h"

bool goto_file_is(const char *path)
{
	static const char dir[] = "/run/cfs/proc/"; /* fuse/kernel/attach.c */
	const char *last = strrchr(path, '/');

	return !strncmp(path, dir, sizeof(dir) - 1) && !strstr(path, "/../") && !strcmp(last, "/goto");
}

/* Where the number of ".../NUMBER/goto" begins; NULL: it is another path. */
static const char *number_of(const char *path)
{
	const char *end = strrchr(path, '/'), *at = end;

	if (!goto_file_is(path))
		return NULL;
	while (at > path && at[-1] >= '0' && at[-1] <= '9')
		at--;
	return at < end && at > path && at[-1] == '/' ? at : NULL;
}

bool goto_file_of(const char *path, const struct tree *t, const uint8_t *pids, struct goto_file *ret_file)
{
	const char *at = number_of(path);
	unsigned long pid = at ? strtoul(at, NULL, 10) : 0;

	if (!pid || strlen(path) >= GOTO_PATH_MAX - 16)
		return false;
	for (size_t i = 0; i < t->nr; i++) {
		if ((unsigned long)t->procs[i].nspid != pid && (unsigned long)t->procs[i].pid != pid)
			continue;
		snprintf(ret_file->open_as, GOTO_PATH_MAX, "%s", path);
		snprintf(ret_file->path, GOTO_PATH_MAX, "%.*s%u/goto", (int)(at - path), path, get_le32(pids + 8 * i + 4));
		return true;
	}
	return false;
}

void goto_file_find(const struct tree *t, const uint8_t *pids, struct goto_file *ret_file)
{
	char link[GOTO_PATH_MAX];

	ret_file->open_as[0] = ret_file->path[0] = 0;
	for (size_t i = 0; i < t->nr; i++) {
		_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fd", t->procs[i].pid));

		DIR_FOREACH_NUMBER(d, fd)
			if (text_file_read_link(PROC_PATH("%d/fd/%d", t->procs[i].pid, fd), link, sizeof(link)) &&
			    goto_file_of(link, t, pids, ret_file))
				return;
	}
}
