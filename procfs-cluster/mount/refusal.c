/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/refusal.h"

#include "cluster/local/cpid.h"
#include "common/escape.h"
#include "procfs-cluster/mount/show.h"

void procfs_note_refusal(struct procfs *fs, uint32_t uid, uint32_t pid, const char *reason)
{
	struct failure f = { .uid = uid,
			     .file = TREE_P_fd,
			     .object = cpid_make(fs->host->pid_bits, fs->host->node_id, pid),
			     .time = time(NULL) };

	format_line(f.reason, sizeof(f.reason), "%s", reason);
	failures_add(&fs->failures, &f);
}
