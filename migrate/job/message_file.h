/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Passes a request that may be too large for a packet to another process of the node. */
#ifndef CFS_MIGRATE_MESSAGE_FILE_H
#define CFS_MIGRATE_MESSAGE_FILE_H

#include "wire/message.h"

/* A memfd that holds REQ, encoded at LEVEL; or -errno. */
int message_file(enum msg_type type, const void *req, unsigned level);

#endif
