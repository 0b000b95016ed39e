/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The lower layer of a job's private directories (private.h): its home's files, as a FUSE filesystem that is only read. */
#ifndef CFS_MIGRATE_HOME_VIEW_H
#define CFS_MIGRATE_HOME_VIEW_H

#include "migrate/files/home.h"

/* Answers the kernel at the descriptor FUSE until the mount is gone. 0 or -errno. */
int home_view_serve(int fuse, int layers, struct private_base *base, struct home_link *link);
/* At home: answers the messages of the view and of logs.h into H->data. 0 or -errno; -ENOSYS for any other. */
int home_view_answer(struct home *h, enum msg_type type, const void *req);

#endif
