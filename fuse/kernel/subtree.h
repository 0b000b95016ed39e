/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The seam for a tree that is not a filesystem of the cluster but comes with the mount: /cluster/proc, a FUSE mount of
 * its own below the other, served by the same daemon.
 *
 * The daemon owns the loop and the connections; the subtree answers the requests of its mount. Its root directory is
 * FUSE_ROOT_ID.
 *
 * Everything runs on the thread of the one loop. An operation must answer its request exactly once, by fuse_reply_*,
 * at once or later; strings and buffers in the arguments live only until the function returns. Never answer ENOSYS: the
 * kernel then stops sending that operation for the whole mount. What is not in the table (create, unlink, rename,
 * xattrs, ...) is refused. A function must not block: what another node knows is asked by rpc_call() on a connection
 * from node_conn().
 *
 * This header is the one thing of fuse/ that procfs-cluster/ may include; a program's main file puts the two together.
 */
#ifndef CFS_FUSE_SUBTREE_H
#define CFS_FUSE_SUBTREE_H

#define FUSE_USE_VERSION 314
#include <errno.h>
#include <fuse_lowlevel.h>
#include <stdint.h>
#include <uv.h>

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

#define SUBTREE_MAX_IO (128u << 10) /* what is written there is a word, what is read some kilobytes */

/* The userdata of its session. */
struct subtree {
	struct channel *channel;
	struct fuse_lowlevel_ops ops;
	void *ctx;
};

static inline void *subtree_ctx(fuse_req_t req)
{
	return ((struct subtree *)fuse_req_userdata(req))->ctx;
}

/* For an error that may be another node's answer, and so may be ENOSYS. */
static inline void subtree_reply_err(fuse_req_t req, int err)
{
	fuse_reply_err(req, err == ENOSYS ? EOPNOTSUPP : err);
}

/* Adds to the subtree's own operations EPERM for all that would make or remove a name. */
void subtree_complete(struct fuse_lowlevel_ops *ops);

/*
 * STATUS 0 and a connection that is up, or a negative errno (-ENXIO: no such node in the configuration, or what the
 * connection's `down` said) and NULL. The connection belongs to the daemon and is borrowed: use it at once and ask
 * again the next time; calls pending on it end with -ECONNRESET when it goes down.
 */
typedef void (*subtree_conn_done)(void *ctx, int status, struct rpc_conn *conn);

/* What the daemon offers; lives as long as its mounts. */
struct subtree_host {
	uv_loop_t *loop;
	uint32_t node_id; /* of this node: "the reader's node" */
	unsigned pid_bits; /* cluster/local/cpid.h */
	void *ctx;
	/* The newest configuration known; borrowed until the loop runs on. Never NULL once requests arrive. */
	const struct config *(*config)(void *ctx);
	/* A connection, role client, to the node's file and process port (base + 1); shared and kept. DONE may be called
	   before return. */
	void (*node_conn)(void *ctx, uint32_t node_id, subtree_conn_done done, void *done_ctx);
	/*
	 * A file operation (page 0x02xx) on filesystem FS, by whoever serves it. A change happens exactly once. REQ,
	 * its ophdr in front, and all it borrows stay until DONE, which may be called before return. Without a server a change
	 * waits; anything else ends with -EIO after some seconds.
	 */
	void (*file_op)(void *ctx, uint32_t fs, enum msg_type type, void *req, rpc_done done, void *done_ctx);
	/* Groups and capabilities of a thread that waits for an answer, for cred.proof; the caller frees the bytes. */
	int (*proof)(uint32_t thread, struct wire_blob *ret_proof);
	const char *state_dir; /* cfsd's, which lists the node's jobs; NULL: there are none */
};

#endif
