/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes to control files: from text to a request of the node where the process runs, or of a filesystem's server. */
#ifndef CFS_PROCFS_CONTROL_H
#define CFS_PROCFS_CONTROL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/config/config.h"
#include "procfs-cluster/mount/show.h"

struct control;

/* What a write to signal asks for: a number, or a name with or without SIG. Fills ret_number. -EINVAL. Pure. */
int control_parse_signal(const char *buf, size_t len, char ret_number[CONFIG_NAME_MAX]);
/* A nice value; one that is out of range becomes the nearest, as with setpriority(2). */
int control_parse_nice(const char *buf, size_t len, char ret_number[CONFIG_NAME_MAX]);

/* STATUS: 0 or the error of the write. */
typedef void (*control_done)(void *ctx, int status);

/*
 * What a write to goto asks for: a node (cluster/config/node_name.h), or "home". Fills
 * ret_target with the node's name, or "home". -EINVAL: no such node; -EHOSTUNREACH: it is not up. Pure.
 */
int control_parse_goto(const struct config *c, const char *buf, size_t len, char ret_target[CONFIG_NAME_MAX]);

/*
 * Writes BUF to the file NODE for UID; WRITER: the thread, as a pid of this node. DONE, perhaps before return: when what was
 * asked for is done. ret_c (written before DONE): to be given to control_abandon() as long as DONE was not called; NULL when it
 * was refused at once. The reason of a failure goes to FS->failures.
 */
void control_write(struct procfs *fs, const struct tree_node *node, const struct fuse_ctx *who, const char *buf,
		   size_t len, control_done done, void *ctx, struct control **ret_c);
/*
 * The writer wants to cancel. Call it repeatedly until DONE is called, with -EINTR or with the outcome of a move that was too far
 * along. False: this is no move, or its node cannot cancel it.
 */
bool control_cancel(struct control *c);
/* The writer does not wait any more: DONE is not called. What is under way goes on. */
void control_abandon(struct control *c);

#endif
