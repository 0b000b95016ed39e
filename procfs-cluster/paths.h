/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What both sides know about the files that a node serves by path. */
#ifndef CFS_PROCFS_PATHS_H
#define CFS_PROCFS_PATHS_H

#include "wire/codec.h"

enum { PROC_PATH_MAX = 256 };

/* The values are wire format. */
enum path_kind {
	PATH_FILE = 'f',
	PATH_DIR = 'd',
	PATH_LINK = 'l',
	PATH_ROOT_FILE = 'F', /* only root may read it */
	PATH_ROOT_DIR = 'D',
};

/* Appends one entry of a directory's contents: the kind, the name and a NUL. */
int path_put_entry(struct wire_writer *out, enum path_kind kind, const char *name);

#endif
