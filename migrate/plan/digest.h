/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The content of a file in 32 bytes (SHA-256), known to stay as it is: under a read lease nobody can write to the file, a
 * writer waits. What was read once is remembered. May be used by several threads.
 *
 * Where a filesystem has no leases (some network filesystems) the content is read each time.
 */
#ifndef CFS_MIGRATE_DIGEST_H
#define CFS_MIGRATE_DIGEST_H

#include <stdbool.h>
#include <stdint.h>

#define DIGEST_LEN 32u

#define DIGEST_MAX (4ull << 30) /* bytes of one file that are compared: it takes seconds, and the workers are everybody's */

struct digests;

/* What digest_get() found, to be asked about later. */
struct digest {
	uint8_t sha256[DIGEST_LEN];
	bool leased; /* else the filesystem has no leases: then the time of change must do */
	uint64_t size, changed_ns;
};

int digests_new(struct digests **ret_digests);
void digests_free(struct digests *d);

/* FD: a regular file, opened for reading only; the lease lives as long as it is open. 0, -EAGAIN: somebody has it open for
   writing; -EFBIG: more than MAX bytes would have to be read; -errno. */
int digest_get(struct digests *d, int fd, uint64_t max, struct digest *ret_digest);
/* Does a process have it open for writing? FD is as for digest_get(). */
bool digest_has_writer(int fd);
/* Nobody has written to FD since digest_get() gave DIGEST, nor waits to. */
bool digest_is_kept(int fd, const struct digest *digest);

#endif
