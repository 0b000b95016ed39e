/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The transfer of Unix sockets (docs/design/unix-sockets.md), as the rest of a move needs it. */
#ifndef CFS_MIGRATE_UNIX_TRANSFER_H
#define CFS_MIGRATE_UNIX_TRANSFER_H

#include <stdbool.h>

struct held;
struct target;

/* True if H is a client's terminal, which a relay has supplied for the restore. Any thread. */
bool unix_transfer_gave(const struct target *t, const struct held *h);

#endif
