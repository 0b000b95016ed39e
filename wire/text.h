/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Text into a wire_writer. */
#ifndef CFS_PROCFS_TEXT_H
#define CFS_PROCFS_TEXT_H

#include "common/text.h"
#include "wire/codec.h"

/* Appends; 0 or the writer's error. */
int text_put(struct wire_writer *w, const char *p, size_t len);
int text_printf(struct wire_writer *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* TEXT through escape() of common/escape.h, with its FLAGS. */
int text_put_escaped(struct wire_writer *w, const char *text, unsigned flags);

#endif
