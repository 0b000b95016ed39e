/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The links of a process: exe, cwd, root, fd/N and ns/NAME. Reading one gives the kernel's text. A
 * program that follows one gets another text, because the kernel's would lead to whatever file the
 * reader's node has under that name. docs/design/procfs.md has the cases.
 */
#ifndef CFS_PROCFS_FOLLOW_H
#define CFS_PROCFS_FOLLOW_H

#include "procfs-cluster/mount/show.h"

/* Takes the place of show_start() for any link. */
void follow_start(struct show *s);
/* Ends the shows that are still with the thread of this module. */
void follow_release(struct procfs *fs);

#endif
