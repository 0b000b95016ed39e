/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds segments by their files, and describes them. */
#ifndef CFS_CLI_SHM_LIST_H
#define CFS_CLI_SHM_LIST_H

#include <stdbool.h>

/* Prints the segments at and below PATHS, which ends with NULL. Returns the exit status. */
int shm_list(char **paths, bool as_json);
/* The same for one segment, in detail. */
int shm_show(const char *path, bool as_json);
/* 1 if any node has the segment open, else 0; or -errno. */
int shm_is_in_use(int fd);

#endif
