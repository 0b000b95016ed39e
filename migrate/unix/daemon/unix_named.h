/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Warns of the sockets that a tree names in its arguments or environment, and will not reach after
 * it has left home: those with an abstract name, and those in /run outside the data directories.
 * Linux does not report a connect(2) to these.
 */
#ifndef CFS_MIGRATE_UNIX_NAMED_H
#define CFS_MIGRATE_UNIX_NAMED_H

struct source;

void unix_named_check(struct source *s);

#endif
