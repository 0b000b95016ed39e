/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * /dev/fuse on the loop: the requests that come out of one mount. The channel reads them and answers INIT (handshake.h);
 * libfuse decodes the others and writes their answers. What it hides of a request is looked up here in the raw bytes.
 */
#ifndef CFS_FUSE_CHANNEL_H
#define CFS_FUSE_CHANNEL_H

#define FUSE_USE_VERSION 314
#include <fuse_lowlevel.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct channel;

/* The kernel's first request: it comes once, and every daemon of the mount has to answer it. */
struct channel_init {
	uint32_t len;
	uint8_t bytes[248];
	uint32_t has_acls; /* The answer had HANDSHAKE_ACLS. Release 19acdda leaves this zero. */
};

/* In a request's number: an earlier daemon had it and did not answer. It may have been carried out. */
#define CHANNEL_AGAIN (UINT64_C(1) << 63)

struct channel_conf {
	uv_loop_t *loop;
	int fd; /* /dev/fuse, mounted; the channel's from here on, also when it cannot be made */
	const struct fuse_lowlevel_ops *ops;
	uint32_t max_io; /* the largest read or write */
	bool has_files; /* The operations look up "." and "..", and answer FUSE_STATX. */
	bool wants_acls; /* This counts only for the first daemon of a mount. */
	void *user;	 /* the userdata of the operations */
	/* Called once, when the mount is no more. */
	void (*gone)(void *user);
	/* In memory that outlives the daemon (kept.h); NULL: the mount ends with it. */
	struct channel_init *init;
	/* With that: the memory of pending.h, for a kernel that cannot repeat requests; borrowed. 0: there is none. */
	int pending_fd;
	/* Called once if there was a daemon before, when all it left unanswered has come again; may be NULL. */
	void (*caught_up)(void *user);
	/* For the watcher: has the handler of this request returned without an answer? May be NULL. */
	bool (*is_unanswered)(void *user, uint64_t unique);
};

/* What a watcher is told of each request, before it is processed. */
struct channel_request {
	uint32_t thread;   /* 0: not known */
	uint32_t bytes;	   /* of contents to be read or written */
	bool follows_wait; /* The request before it could not be answered at once. */
	bool outside_exec; /* Until it is answered, the thread's process cannot be in the locked part of execve(2). */
};

typedef void (*channel_watcher)(void *ctx, const struct channel_request *rq);

/*
 * Begins to serve, or goes on. 0 or -errno; -EOPNOTSUPP: the requests that an earlier daemon had read are lost;
 * -EPROTONOSUPPORT: libfuse has refused the session.
 */
int channel_new(const struct channel_conf *conf, struct channel **ret_ch);
/* Stops serving and frees; the kernel's side ends with it. NULL is fine. */
void channel_free(struct channel *ch);
/* Processes all requests that the kernel has queued by now, and perhaps some more. Not from within a handler. */
void channel_take_queued(struct channel *ch);
struct fuse_session *channel_session(struct channel *ch);
void channel_watch(struct channel *ch, channel_watcher watcher, void *ctx);

/* The kernel's number of the request being processed, with CHANNEL_AGAIN. */
uint64_t channel_unique(const struct channel *ch);

/*
 * Keeps SIZE bytes at DATA of the request being processed beyond its handler: large ones by taking the receive buffer,
 * small ones by copying. Returns what to free, NULL when out of memory; ret_data: where the bytes are now.
 */
void *channel_keep_data(struct channel *ch, const void *data, size_t size, const void **ret_data);
/* Does the write or setattr being processed have to take suid and sgid away (FUSE_HANDLE_KILLPRIV_V2)? */
bool channel_kills_priv(const struct channel *ch);
/* Does the fsyncdir being processed stand for a sync(2) or syncfs(2)? libfuse 3.14 does not know those. */
bool channel_syncs_all(const struct channel *ch);
/* The flags of the open directory that the readdir being processed is for. */
int channel_read_flags(const struct channel *ch);
/* Has the getattr being processed come as FUSE_STATX? Then statx_reply() has to answer it. */
bool channel_is_statx(const struct channel *ch);
/* Can files of direct I/O be mapped shared (FUSE_DIRECT_IO_ALLOW_MMAP)? */
bool channel_maps_direct(const struct channel *ch);
/* Does the kernel evaluate ACLs (FUSE_POSIX_ACL)? That is fixed for the life of the mount. */
bool channel_has_acls(const struct channel *ch);
/* Has the kernel announced an unmount (FUSE_DESTROY)? Only a mount on a device does, and an aborted one does not. */
bool channel_is_unmounted(const struct channel *ch);
/* Can a name be made to expire without being taken out of the kernel's tree (FUSE_EXPIRE_ONLY)? */
bool channel_expires_names(const struct channel *ch);
/* Is the request being processed of a kind that is never sent in the background? Then it is its thread's latest. */
bool channel_caller_waits(const struct channel *ch);

#endif
