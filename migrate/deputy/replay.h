/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives each run of a restarted job the same standard input. */
#ifndef CFS_MIGRATE_REPLAY_H
#define CFS_MIGRATE_REPLAY_H

#include <stdbool.h>
#include <sys/types.h>

#define REPLAY_MAX_MIB 16

/* All zeros: nothing is replayed. */
struct replay {
	enum { REPLAY_OFF, REPLAY_SEEK, REPLAY_COPY, REPLAY_OVERFLOW } mode;
	off_t start; /* of a file */
	char *copy; /* of what was read from a pipe or socket */
	size_t len, pos;
};

void replay_init(struct replay *r, int fd);
/* The next replay_read() does not read the descriptor. */
bool replay_has_pending(const struct replay *r);
/* As read(2). */
ssize_t replay_read(struct replay *r, int fd, void *buf, size_t size);
void replay_rewind(struct replay *r, int fd);

#endif
