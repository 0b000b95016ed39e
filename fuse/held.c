/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/held.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/*
 * Version 0.4.0 has three numbers with commas between them. Its daemon finds only one number in our
 * form, and so refuses a mount whose loop device it would leave without a server.
 */
void held_export(const struct held *h)
{
	char text[HELD_FDS * 12];
	size_t len = 0;

	for (size_t i = 0; i < HELD_FDS; i++) {
		if (h->fds[i] >= 0)
			fcntl(h->fds[i], F_SETFD, 0);
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%d:", h->fds[i]);
	}
	setenv(HELD_ENV, text, 1);
}

int held_import(struct held *ret_held)
{
	const char *text = getenv(HELD_ENV);

	*ret_held = held_none();
	for (size_t i = 0; i < HELD_FDS && text && *text; i++) {
		char *end;

		ret_held->fds[i] = (int)strtol(text, &end, 10);
		if (end == text)
			return -EINVAL;
		text = end + !!*end;
	}
	return ret_held->fds[HELD_KEPT] < 0 ? -EINVAL : 0;
}

struct held held_none(void)
{
	struct held h;

	for (size_t i = 0; i < HELD_FDS; i++)
		h.fds[i] = -1;
	return h;
}

void held_close(struct held *h)
{
	for (size_t i = 0; i < HELD_FDS; i++)
		if (h->fds[i] >= 0)
			close(h->fds[i]);
	*h = held_none();
}

void held_close_imported(void)
{
	struct held h;

	if (held_import(&h) == 0)
		held_close(&h);
}
