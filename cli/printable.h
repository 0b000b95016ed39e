/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CLI_PRINTABLE_H
#define CFS_CLI_PRINTABLE_H

#include <stddef.h>

/* Users name directories: neither a terminal nor JSON can take every byte. Those are written as in /proc/mounts, and so is a backslash then. */
const char *printable(const char *text, char *buf, size_t size);

#endif
