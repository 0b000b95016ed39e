/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Discards copies (copies.c). The table of nodes does that too, when it frees a node. */
#include <unistd.h>

#include "migrate/files/homefs/fs.h"

void copies_drop_previous(struct homefs *fs)
{
	if (fs->previous.is_complete)
		close(fs->previous.fd);
	fs->previous.is_complete = false;
}

void copies_end_fetch(struct homefs *fs)
{
	copies_drop_previous(fs);
	fs->fetching = NULL;
}

void copy_drop(struct homefs *fs, struct node *n)
{
	if (fs->fetching == n)
		copies_end_fetch(fs);
	if (n->copy.fd < 0)
		return;
	close(n->copy.fd);
	fs->copy_bytes -= n->copy.cost;
	fs->nr_copies--;
	n->copy = (struct copy){ .fd = -1, .due_ms = n->copy.due_ms };
}
