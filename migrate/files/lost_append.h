/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds out whether home has executed an append whose answer was lost with the connection. */
#ifndef CFS_MIGRATE_LOST_APPEND_H
#define CFS_MIGRATE_LOST_APPEND_H

#include "wire/message.h"

struct lost_append {
	bool has_arrived;
	bool is_in_doubt; /* `has_arrived` is only the likelier case */
	uint64_t off; /* where it has arrived */
};

/* The file FD had KNOWN_SIZE bytes or more before DATA was sent, and has SIZE now. */
struct lost_append lost_append_find(int fd, uint64_t known_size, uint64_t size,
				    const struct wire_blob *data);

#endif
