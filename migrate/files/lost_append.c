/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lost_append.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/files/private.h"

/* The append came before the break, so it is near the size that the job knew. */
#define SEARCH_MAX (16u << 20)

struct lost_append lost_append_find(int fd, uint64_t known_size, uint64_t size,
				    const struct wire_blob *data)
{
	const uint64_t added = size - MIN(size, known_size);
	const size_t len = MIN(added, SEARCH_MAX);
	_cleanup_close_ int readable = -1;
	_cleanup_free_ char *buf = NULL;
	const char *found;

	/* What has truncated the file may have saved the data first, as logrotate does. */
	if (added < data->len || !added)
		return (struct lost_append){ .is_in_doubt = size < known_size };
	readable = private_reopen(fd, O_RDONLY);
	buf = malloc(len);
	if (!buf || pread(readable, buf, len, (off_t)known_size) != (ssize_t)len)
		return (struct lost_append){ .has_arrived = added == data->len,
					     .is_in_doubt = true,
					     .off = known_size };
	found = memmem(buf, len, data->p, data->len);
	if (!found)
		return (struct lost_append){ .is_in_doubt = len < added };
	/* If other processes have appended, these bytes can be theirs. */
	return (struct lost_append){ .has_arrived = true,
				     .is_in_doubt = added > data->len,
				     .off = known_size + (uint64_t)(found - buf) };
}
