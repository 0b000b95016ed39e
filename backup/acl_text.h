/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Converts between an ACL as an extended attribute and the text form of acl(5). */
#ifndef CFS_BACKUP_ACL_TEXT_H
#define CFS_BACKUP_ACL_TEXT_H

#include "wire/text.h"

/* These append to OUT, and return 0 or -errno. */

/* With numeric ids. */
int acl_to_text(const void *value, size_t len, struct wire_writer *out);
/* -EINVAL: TEXT is no ACL. -ESRCH: it names a user or group that this machine does not know. */
int acl_from_text(struct text text, struct wire_writer *out);
/* The attribute whose setting removes an access ACL, and leaves MODE. */
int acl_of_mode(uint32_t mode, struct wire_writer *out);

#endif
