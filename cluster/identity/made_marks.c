/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/identity/made_marks.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"
#include "common/file_tree.h"
#include "common/text_file.h"

#define FOLDER "made"

enum { NAME_SIZE = 32 };

/* The directory may have served another cluster before. */
static const char *name_of(const struct config *c, uint32_t fs, char buf[NAME_SIZE])
{
	snprintf(buf, NAME_SIZE, "%016" PRIx64 "-%u", c->cluster_id, fs);
	return buf;
}

bool made_mark_exists(const char *state_dir, const struct config *c, uint32_t fs)
{
	char name[NAME_SIZE];

	return state_dir &&
	       !access(PATH_JOIN(PATH_JOIN(state_dir, FOLDER), name_of(c, fs, name)), F_OK);
}

void made_mark_set(const char *state_dir, const struct config *c, uint32_t fs)
{
	char name[NAME_SIZE];

	if (!state_dir || made_mark_exists(state_dir, c, fs))
		return;
	if (!mkdir(PATH_JOIN(state_dir, FOLDER), 0700))
		file_sync_dir(state_dir);
	file_replace(PATH_JOIN(state_dir, FOLDER), name_of(c, fs, name), "", 0, 0600);
}

int made_marks_remove(const char *state_dir, const struct config *c)
{
	(void)c;
	return file_remove_tree(PATH_JOIN(state_dir, FOLDER));
}
