/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lines of cluster/cfs/NAME/quota, man/cfs-proc.5 describes them. Pure.
 *
 * Ids are numbers: to look a name up may take long, and may need files of the cluster itself. `cfs quota` has names.
 */
#ifndef CFS_PROCFS_QUOTA_H
#define CFS_PROCFS_QUOTA_H

#include "wire/text.h"
#include "wire/message.h"

/* One line for each row (packed `quota`). -EBADMSG. */
int quota_text_put(struct wire_blob rows, struct wire_writer *out);
/* What quota_check found: nothing, or a line for each id that is wrong. */
int quota_text_put_wrong(struct wire_blob rows, struct wire_writer *out);
/* What is written there, one line. -EINVAL. PATH: room for the path of a tree, which ret_req points to. */
int quota_text_parse(struct text t, char path[WIRE_STR_MAX + 1], struct msg_quota_set_req *ret_req);

#endif
