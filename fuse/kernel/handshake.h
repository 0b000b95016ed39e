/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The answer to FUSE_INIT (pure). The mount composes it itself, because each version of libfuse
 * knows and passes on other flags, and the kernel must get the same answer with all of them.
 */
#ifndef CFS_FUSE_HANDSHAKE_H
#define CFS_FUSE_HANDSHAKE_H

#include <linux/fuse.h>
#include <stdbool.h>
#include <stdint.h>

/* With fewer requests of the largest size, the server and the mount would work in turns. */
enum { HANDSHAKE_READS_AHEAD = 2 };
/*
 * The kernel counts read-ahead, write-back and asynchronous I/O for the whole mount, so what waits
 * in a tree without a server must leave room for the others. A waiting read costs the daemon
 * little, but a write up to 1 MiB, which forbids many more.
 */
enum { HANDSHAKE_BACKGROUND_MAX = 512 };

/* Released kernels define these, but the oldest headers that we build with do not. */
#ifndef FUSE_HAS_EXPIRE_ONLY
#define FUSE_HAS_EXPIRE_ONLY (UINT64_C(1) << 35)
#endif
#ifndef FUSE_DIRECT_IO_ALLOW_MMAP
#define FUSE_DIRECT_IO_ALLOW_MMAP (UINT64_C(1) << 36)
#endif
#ifndef FUSE_HAS_RESEND
#define FUSE_HAS_RESEND (UINT64_C(1) << 39)
#endif

/* The kernel's flags and flags2 as one number. */
uint64_t handshake_offered(const struct fuse_init_in *in);
/* The flags that a mount has only if its daemon asks for them. */
#define HANDSHAKE_LOCKS (FUSE_POSIX_LOCKS | FUSE_FLOCK_LOCKS) /* The daemon keeps the locks. */
#define HANDSHAKE_HANDLES FUSE_EXPORT_SUPPORT /* The daemon looks up "." and "..". */
#define HANDSHAKE_ACLS (FUSE_POSIX_ACL | FUSE_DONT_MASK) /* The daemon applies the umask. */

/* MAX_IO: the largest read or write. OPTIONAL: of those flags. */
struct fuse_init_out handshake_answer(const struct fuse_init_in *in, uint32_t max_io,
				      uint64_t optional);

#endif
