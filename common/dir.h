/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Loops over a directory, for callers that take a read error for its end. file_next_entry() tells
 * the two apart.
 */
#ifndef CFS_COMMON_DIR_H
#define CFS_COMMON_DIR_H

#include <dirent.h>

static inline void dir_close_p(DIR **dir)
{
	if (*dir)
		closedir(*dir);
}

#define _cleanup_dir_ __attribute__((cleanup(dir_close_p)))

/* Takes FD, which may be -1 from a failed open. NULL, with errno set, on failure. */
DIR *dir_from_fd(int fd);
const struct dirent *dir_next(DIR *dir);
int dir_next_number(DIR *dir);

/* Every entry but "." and "..". DIR may be NULL. */
#define DIR_FOREACH(dir, entry) for (const struct dirent *entry; (entry = dir_next(dir));)
/* The entries whose names are numbers, such as processes, threads or descriptors in /proc. */
#define DIR_FOREACH_NUMBER(dir, number) for (int number; (number = dir_next_number(dir)) >= 0;)

#endif
