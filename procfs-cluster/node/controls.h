/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's side of controls.def. Thread: that of struct local. */
#ifndef CFS_PROCFS_CONTROLS_H
#define CFS_PROCFS_CONTROLS_H

#include "procfs-cluster/node/local.h"
#include "wire/message.h"

/* The caller has the right; what is left for cfs-migrated to do? */
enum controls_rest {
	CONTROLS_DONE = 0,
	CONTROLS_MOVE,		/* to the node that the argument names */
	CONTROLS_SAVE,		/* into that directory */
	CONTROLS_REASONS,	/* why it cannot move */
	CONTROLS_BRIEF_REASONS, /* the same without the files that they name */
	CONTROLS_DEPENDS,	/* what it needs from other nodes */
	CONTROLS_BRIEF_DEPENDS, /* only the kinds and the nodes */
	CONTROLS_PROGRESS,	/* of its move */
	CONTROLS_BALANCING,	/* reading or writing a file of the message balance_file */
	CONTROLS_CANCEL,	/* the move that the writer has asked for */
};

/* An enum controls_rest, or -errno. A path that is no control file is read from the kernel. */
int controls_read(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out);
/* Likewise. -EOPNOTSUPP: there is no such verb. */
int controls_write(struct local *l, const struct msg_proc_control_req *m);

#endif
