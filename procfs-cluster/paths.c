/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/paths.h"

#include <string.h>

#include "wire/text.h"

int path_put_entry(struct wire_writer *out, enum path_kind kind, const char *name)
{
	text_put(out, &(char){ (char)kind }, 1);
	return text_put(out, name, strlen(name) + 1);
}
