/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives a file exactly the attributes of an archive's entry. FD may be opened with O_PATH. */
#ifndef CFS_BACKUP_IMPORT_ATTRS_H
#define CFS_BACKUP_IMPORT_ATTRS_H

#include "backup/pax.h"

/* Says on stderr that ACTION failed for E with ERR, a negative errno. Returns 1. */
unsigned import_failed(const struct pax_entry *e, const char *action, int err);

/* All but the flags. Returns the number of failures, which it has reported. */
unsigned import_set_attributes(int fd, const struct pax_entry *e);

/*
 * Sets the immutable and append-only flags of a regular file or directory to FLAGS. Returns those
 * that it had, or -errno.
 */
int import_swap_flags(int fd, uint32_t flags);

#endif
