/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who has changed a local file since a job was saved (docs/design/authors.md). A local filesystem
 * does not record that, so a cfs-home watches the files that the job has open for writing, and
 * notes the result in an attribute of each. It also notes when the job ends. Blocking.
 */
#ifndef CFS_MIGRATE_FILES_WRITERS_H
#define CFS_MIGRATE_FILES_WRITERS_H

#include "migrate/files/private.h"

enum { WRITERS_PATHS_MAX = 256 << 10 }; /* bytes, beyond which closed files are left out */

/*
 * Watches the files PATHS, which each end in a zero byte, in a child, and returns when that has
 * begun. FIRST is the first process of the job AUTHOR, or 0 if its end cannot be seen from here.
 * For the paths behind an empty one, it only notes the dates at that end. 0 or -errno.
 */
int writers_watch(uint32_t author, pid_t first, const char *paths, size_t len);

/* A job that is away has changed FILE, which may have O_PATH, as AUTHOR. */
void writers_note_change(int file, uint32_t author);

/* When did the job, which was saved at SAVED_NS with this node's files, end? UINT64_MAX: unknown.
 */
uint64_t writers_job_end(uint32_t author, uint64_t saved_ns);

/* Had the closed file SAVED another date when that job ended? */
bool writers_changed_before_end(uint32_t author, const struct wire_pfile *saved);

enum writers { WRITERS_UNKNOWN, WRITERS_JOB, WRITERS_OTHERS };

/* Who has made NOW, which is open as FILE, out of SAVED? END_NS is from writers_job_end(). */
enum writers writers_of(int file, uint32_t author, uint64_t end_ns, const struct wire_pfile *saved,
			const struct wire_pfile *now);

#endif
