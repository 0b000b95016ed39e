/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The names that were made or removed lately, by their directory's count of changes. With these a
 * mount brings a revoked listing up to date, and need not look up each name that it creates. Pure,
 * and of fixed size: any entry may be forgotten, and other changes of a directory leave a gap.
 */
#ifndef CFS_CFSD_NAME_LOG_H
#define CFS_CFSD_NAME_LOG_H

#include "wire/fileop.h"
#include "wire/message.h"

struct name_log;

/* NULL when out of memory. free() ends it. */
struct name_log *name_log_new(void);
/* C has led to the attributes DIR. */
void name_log_note(struct name_log *log, const struct wire_attr *dir, const struct name_change *c);
/* Appends the changes from the count FROM up to that of DIR, or nothing if one is missing. */
void name_log_read(const struct name_log *log, const struct wire_attr *dir, uint64_t from,
		   struct wire_writer *w);

#endif
