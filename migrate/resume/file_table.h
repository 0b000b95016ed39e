/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files that a job has used, by path, and how its checkpoint stores them
 * (docs/design/resume.md).
 */
#ifndef CFS_MIGRATE_RESUME_FILE_TABLE_H
#define CFS_MIGRATE_RESUME_FILE_TABLE_H

#include <fcntl.h>

#include "migrate/files/private.h"
#include "migrate/job/file_report.h"

/* In a checkpoint: the list, and the copies of the small files, one behind the other. */
#define FILE_LIST "used"
#define FILE_PACK "used.small"

/* Beside the REPORT_* flags. Checkpoints store them. */
enum {
	FILE_LOCAL = 1 << 16, /* on a disk of one node */
	FILE_HAS_SUM = 1 << 17,
	FILE_IN_PACK = 1 << 18, /* `copy` is its offset there */
	FILE_HAS_OWN_COPY = 1 << 19, /* `copy` is the number in that file's name */
	FILE_BY_DATE = 1 << 20, /* Only its date says that it is the job's. */
	FILE_HAS_COPY = FILE_IN_PACK | FILE_HAS_OWN_COPY,
	/* The job has changed it, or may have. */
	FILE_OWN = REPORT_WRITTEN | REPORT_CREATED | REPORT_RENAMED | REPORT_HELD_WRITABLE,
};

struct job_file {
	/*
	 * As it was saved. Mode 0: it was gone, and REPORT_REMOVED says that the job has removed
	 * it. A regular file's `link` is an earlier name of it.
	 */
	struct wire_pfile saved;
	struct wire_blob xattrs;
	uint32_t flags;
	uint64_t copy;

	/* These are not stored. */
	uint32_t news; /* the reports of this run */
	uint32_t
		forbidden; /* It has changed while the job waited, so these reports stop the job. */
	uint64_t reported_id; /* its inode number; of a mount, its device */
	bool is_restored; /* This run has put it on this node. */
	UT_hash_handle hh;
	char path[];
};

/* Starts zeroed. */
struct file_table {
	struct job_file *files;
	char *bytes; /* of file_table_load() */
};

#define _cleanup_file_table_ __attribute__((cleanup(file_table_release)))
/* The body may add files, which it then meets too. */
#define FILE_TABLE_FOREACH(t, f) for (struct job_file *f = (t)->files; f; (f) = (f)->hh.next)

struct job_file *file_table_find(const struct file_table *t, const char *path);
/* Finds or adds it. NULL: no memory. */
struct job_file *file_table_add(struct file_table *t, const char *path);
void file_table_remove(struct file_table *t, struct job_file *f);
/* Each directory then comes before its contents, or with REVERSE after them. */
void file_table_sort(struct file_table *t, bool reverse);
void file_table_release(struct file_table *t);

int job_file_put(struct wire_writer *list, const struct job_file *f);
/* Of rows with one path, the last counts. -EBADMSG: T has the rows before the damage. */
int file_table_load(struct file_table *t, const char *dir, const char *name);

/* The name of F's copy in its checkpoint. */
const char *job_file_copy_name(const struct job_file *f, char ret_name[32]);
/* Writes that copy into TO at OFFSET, where TO is empty. -EBADMSG: the copy is damaged. */
int job_file_extract(const struct job_file *f, const char *checkpoint, int to, uint64_t offset);
/* Copies SIZE bytes of FROM likewise, unless TO is -1, and sums them. */
int job_file_copy(int from, uint64_t size, int to, uint64_t offset, uint64_t *ret_sum);

enum { FILE_SMALL_MAX = 256 << 10 };

/* As lstat(2). RET borrows PATH. 0 or -errno. */
static inline int job_file_stat(const char *path, struct private_version *ret)
{
	return private_stat(AT_FDCWD, path, path, ret);
}

/* Has the batch script changed V in this run, which began at BEGAN_NS? 0: that is not known. */
static inline bool job_file_is_from_script(const struct wire_pfile *v, uint64_t began_ns)
{
	return began_ns && v->ctime >= began_ns;
}

/* The same for PATH, which is missing. */
bool job_file_may_be_removed_by_script(const char *path, uint64_t began_ns);
bool job_file_is_local(const char *path);
/* Cuts the last name off PATH. False, with PATH unchanged, if only "/" would be left. */
bool job_file_go_up(char *path);

#endif
