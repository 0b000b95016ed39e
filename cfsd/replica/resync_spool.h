/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A queue in a file without a name, for the records that arrive during a resync. */
#ifndef CFS_CFSD_RESYNC_SPOOL_H
#define CFS_CFSD_RESYNC_SPOOL_H

#include <stdio.h>

#include "wire/message.h"

struct spool {
	FILE *file; /* NULL: it is not open */
	long read_at;
};

int spool_open(struct spool *sp, const char *dir);
void spool_close(struct spool *sp);
int spool_add(struct spool *sp, const struct msg_repl_record_req *m);
/* The next record; it borrows from BUF. */
int spool_read(struct spool *sp, struct wire_writer *buf, struct msg_repl_record_req *ret_m);

#endif
