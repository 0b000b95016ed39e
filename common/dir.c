/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/dir.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

#include "common/text.h"

DIR *dir_from_fd(int fd)
{
	DIR *dir = fd < 0 ? NULL : fdopendir(fd);

	if (!dir && fd >= 0) {
		int err = errno;

		close(fd);
		errno = err;
	}
	return dir;
}

const struct dirent *dir_next(DIR *dir)
{
	const struct dirent *e;

	do
		e = dir ? readdir(dir) : NULL;
	while (e && (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")));
	return e;
}

int dir_next_number(DIR *dir)
{
	uint64_t number;

	DIR_FOREACH(dir, e)
		if (text_u64(text_of(e->d_name, strlen(e->d_name)), &number) && number <= INT_MAX)
			return (int)number;
	return -1;
}
