/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/warnings.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"

/* Each seed runs in a process of its own. */
static bool has_event;
static uint64_t *inodes;
static size_t nr_inodes;

void warnings_note_event(void)
{
	has_event = true;
}

void warnings_note_line(const char *text)
{
	const char *at = strstr(text, "inode ");
	int r;

	if (!at || !strstr(at, " differs from its checksum "))
		return;
	r = ARRAY_ADD(inodes, nr_inodes, strtoull(at + strlen("inode "), NULL, 10));
	assert(r >= 0);
}

bool warnings_name(uint64_t ino)
{
	for (size_t i = 0; has_event && i < nr_inodes; i++)
		if (inodes[i] == ino)
			return true;
	return false;
}
