/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Frees the inodes without a name that nobody uses any more. The shell of cfsd/core/orphans.h. */
#ifndef CFS_CFSD_ORPHAN_IO_H
#define CFS_CFSD_ORPHAN_IO_H

#include "cfsd/volume/volume.h"

/* Makes v->serving->orphans; the sessions are there. 0 or -ENOMEM. */
int orphan_io_start(struct volume *v);
/* INO may have no name and no holder. SERVING is a struct serving; this is a session_let_go. */
void orphan_io_note(void *serving, uint64_t ino);
/* Looks at one such inode, or frees some. False: there is nothing to do. */
bool orphan_io_step(struct volume *v);

#endif
