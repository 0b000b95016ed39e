/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The entries of a directory's `.snapshots`: the message snapshot_dirs. */
#ifndef CFS_FS_SNAPSHOT_DIRS_H
#define CFS_FS_SNAPSHOT_DIRS_H

#include "fs/snapshot/versions.h"
#include "wire/message.h"

int snapshot_dirs(const struct snapshots *all, const struct msg_snapshot_dirs_req *req,
		  struct wire_writer *dirs);

#endif
