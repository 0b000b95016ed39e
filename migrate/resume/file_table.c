/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/file_table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/plan/plan.h"

enum { LIST_MAX = 1 << 30 };

struct job_file *file_table_find(const struct file_table *t, const char *path)
{
	struct job_file *f;

	HASH_FIND_STR(t->files, path, f);
	return f;
}

struct job_file *file_table_add(struct file_table *t, const char *path)
{
	struct job_file *f = file_table_find(t, path);
	const size_t len = strlen(path);

	if (f || !(f = calloc(1, sizeof(*f) + len + 1)))
		return f;
	f->saved.path = memcpy(f->path, path, len + 1);
	f->saved.link = "";
	HASH_ADD_KEYPTR(hh, t->files, f->path, (unsigned)len, f);
	return f;
}

void file_table_remove(struct file_table *t, struct job_file *f)
{
	HASH_DEL(t->files, f);
	free(f);
}

void file_table_sort(struct file_table *t, bool reverse)
{
#define BY_PATH(a, b) (strcmp((a)->path, (b)->path) * (reverse ? -1 : 1))
	HASH_SORT(t->files, BY_PATH);
}

void file_table_release(struct file_table *t)
{
	struct job_file *f = t->files;

	HASH_CLEAR(hh, t->files);
	for (struct job_file *next; f; f = next) {
		next = f->hh.next;
		free(f);
	}
	free(TAKE_PTR(t->bytes));
}

int job_file_put(struct wire_writer *list, const struct job_file *f)
{
	wire_put_pfile(list, &f->saved);
	wire_put_blob(list, &f->xattrs);
	wire_put_u32(list, &f->flags);
	return wire_put_u64(list, &f->copy);
}

int file_table_load(struct file_table *t, const char *dir, const char *name)
{
	struct wire_reader rd;
	size_t len;
	const int r = file_load(dir, name, LIST_MAX, &t->bytes, &len);

	if (r)
		return r;
	for (rd = wire_reader_of(&(struct wire_blob){ t->bytes, (uint32_t)len }); rd.p < rd.end;) {
		struct job_file row, *f;

		if (wire_get_pfile(&rd, &row.saved) || wire_get_blob(&rd, &row.xattrs) ||
		    wire_get_u32(&rd, &row.flags) || wire_get_u64(&rd, &row.copy) ||
		    *row.saved.path != '/')
			return -EBADMSG;
		f = file_table_add(t, row.saved.path);
		if (!f)
			return -ENOMEM;
		memcpy(f, &row, offsetof(struct job_file, news));
	}
	return 0;
}

/* ---- contents ---- */

struct place {
	int fd;
	uint64_t offset;
};

static int write_piece(void *place, uint64_t offset, const void *bytes, size_t len)
{
	const struct place *to = place;

	return file_write_all(to->fd, bytes, len, to->offset + offset);
}

int job_file_copy(int from, uint64_t size, int to, uint64_t offset, uint64_t *ret_sum)
{
	return private_read(from, size, to < 0 ? NULL : write_piece, &(struct place){ to, offset },
			    ret_sum);
}

const char *job_file_copy_name(const struct job_file *f, char ret_name[32])
{
	snprintf(ret_name, 32, FILE_LIST ".%" PRIu64, f->copy);
	return f->flags & FILE_IN_PACK ? FILE_PACK : ret_name;
}

int job_file_extract(const struct job_file *f, const char *checkpoint, int to, uint64_t offset)
{
	static char bytes[FILE_SMALL_MAX];
	const uint64_t size = f->saved.size;
	char name[32];
	_cleanup_close_ int from = open(PATH_JOIN(checkpoint, job_file_copy_name(f, name)),
					O_RDONLY | O_CLOEXEC);
	uint64_t sum;
	int r;

	if (from < 0)
		return errno == ENOENT ? -EBADMSG : -errno;
	if (f->flags & FILE_IN_PACK) {
		if (size > sizeof(bytes) ||
		    pread(from, bytes, size, (off_t)f->copy) != (ssize_t)size)
			return -EBADMSG;
		sum = size + private_sum(0, bytes, size);
		r = file_write_all(to, bytes, size, offset);
	} else {
		r = job_file_copy(from, size, to, offset, &sum);
	}
	return !r && sum != f->saved.sum ? -EBADMSG : r;
}

/* ---- paths ---- */

/* statfs(2) may ask a server, and most files are on the same device as the one before. */
bool job_file_is_local(const char *path)
{
	static dev_t last_dev;
	static bool was_local;
	_cleanup_close_ int at = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (fstat(at, &st))
		return false;
	if (st.st_dev != last_dev)
		was_local = plan_is_on_local_disk(at);
	last_dev = st.st_dev;
	return was_local;
}

bool job_file_may_be_removed_by_script(const char *path, uint64_t began_ns)
{
	struct private_version v;
	char dir[PATH_MAX];

	for (snprintf(dir, sizeof(dir), "%s", path); job_file_go_up(dir);)
		if (!job_file_stat(dir, &v))
			return job_file_is_from_script(&v.f, began_ns);
	return false;
}

bool job_file_go_up(char *path)
{
	char *slash = strrchr(path, '/');

	if (!slash || slash == path)
		return false;
	*slash = 0;
	return true;
}
