/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/undo_control.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bytes.h"

enum { PATH_LEN = 64 };

void undo_command_format(const struct undo_command *c, char ret_name[WIRE_NAME_MAX + 1])
{
	snprintf(ret_name, WIRE_NAME_MAX + 1,
		 UNDO_XATTR_PREFIX "%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64,
		 c->verb, c->log, c->fs, c->number, c->cursor);
}

bool undo_command_parse(const char *name, struct undo_command *ret_command)
{
	uint64_t v[5];

	if (strncmp(name, UNDO_XATTR_PREFIX, strlen(UNDO_XATTR_PREFIX)) != 0)
		return false;
	name += strlen(UNDO_XATTR_PREFIX);
	for (size_t i = 0; i < ARRAY_LEN(v); i++) {
		char *end;

		v[i] = strtoull(name, &end, 16);
		if (end == name || *end != (i + 1 < ARRAY_LEN(v) ? '.' : '\0'))
			return false;
		name = end + 1;
	}
	*ret_command = (struct undo_command){ v[0], v[1], v[2], v[3], v[4] };
	return true;
}

static const char *state_path(uint64_t log, char buf[PATH_LEN])
{
	snprintf(buf, PATH_LEN, UNDO_DIR "/%016" PRIx64, log);
	return buf;
}

int undo_state_open(uint64_t log, int flags)
{
	char path[PATH_LEN];
	int fd = open(state_path(log, path), flags | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : fd;
}

void undo_state_remove(uint64_t log)
{
	char path[PATH_LEN];

	unlink(state_path(log, path));
}
