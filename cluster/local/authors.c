/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/authors.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/proc.h"
#include "common/text_file.h"

enum { NAME_LEN = 16, ANCESTORS_MAX = 4096 };

/* The contents of a file in AUTHORS_DIR. */
struct mark {
	uint64_t start_ticks, author;
};

void authorship_encode(const struct authorship *a, uint8_t ret_bytes[AUTHORSHIP_LEN])
{
	const uint64_t fields[] = { a->author,	  a->old_mtime,	    a->old_size,
				    a->mtime,	  a->earlier_mtime, a->began,
				    a->rewritten, a->renamer,	    a->renamed };

	for (size_t i = 0; i < ARRAY_LEN(fields); i++)
		put_le64(ret_bytes + 8 * i, fields[i]);
}

struct authorship authorship_decode(const uint8_t bytes[AUTHORSHIP_LEN])
{
	return (struct authorship){ get_le64(bytes),	  get_le64(bytes + 8),
				    get_le64(bytes + 16), get_le64(bytes + 24),
				    get_le64(bytes + 32), get_le64(bytes + 40),
				    get_le64(bytes + 48), get_le64(bytes + 56),
				    get_le64(bytes + 64) };
}

static const char *name_of(pid_t pid, char ret_name[NAME_LEN])
{
	snprintf(ret_name, NAME_LEN, "%d", pid);
	return ret_name;
}

int authors_set(pid_t pid, uint32_t author)
{
	char name[NAME_LEN];
	struct proc_stat st;
	int r;

	if (author == AUTHOR_NONE)
		return unlink(PATH_JOIN(AUTHORS_DIR, name_of(pid, name))) ? -errno : 0;
	r = proc_stat_read(pid, &st);
	if (r < 0)
		return r;
	mkdir("/run/cfs", 0755);
	mkdir(AUTHORS_DIR, 0700);
	return file_replace(AUTHORS_DIR, name_of(pid, name),
			    &(struct mark){ st.start_ticks, author }, sizeof(struct mark), 0600);
}

/* ST is that of PID. */
static uint32_t own_author(pid_t pid, const struct proc_stat *st)
{
	char name[NAME_LEN];
	_cleanup_close_ int file = open(PATH_JOIN(AUTHORS_DIR, name_of(pid, name)),
					O_RDONLY | O_CLOEXEC);
	struct mark mark;

	if (file < 0)
		return errno == ENOENT ? AUTHOR_NONE : AUTHOR_UNKNOWN;
	if (read(file, &mark, sizeof(mark)) != sizeof(mark))
		return AUTHOR_UNKNOWN;
	return mark.start_ticks == st->start_ticks ? (uint32_t)mark.author : AUTHOR_NONE;
}

uint32_t authors_find(pid_t thread)
{
	struct proc_status status;
	pid_t pid = thread;

	if (proc_status_read(thread, &status) < 0)
		return AUTHOR_UNKNOWN;
	for (unsigned i = 0; pid && i < ANCESTORS_MAX; i++) {
		struct proc_stat st;
		const uint32_t author = proc_stat_read(pid, &st) < 0 ? AUTHOR_UNKNOWN :
								       own_author(pid, &st);

		if (author != AUTHOR_NONE)
			return author;
		pid = pid == thread && thread != status.tgid ? status.tgid : st.ppid;
	}
	return pid ? AUTHOR_UNKNOWN : AUTHOR_NONE;
}

bool authors_sweep(void)
{
	_cleanup_dir_ DIR *dir = file_open_dir(AUTHORS_DIR);
	bool has_any = !dir && errno != ENOENT;

	DIR_FOREACH_NUMBER(dir, pid) {
		struct proc_stat st;
		const int r = proc_stat_read(pid, &st);

		if (r ? r == -ENOENT || r == -ESRCH : own_author(pid, &st) == AUTHOR_NONE)
			authors_set(pid, AUTHOR_NONE);
		else
			has_any = true;
	}
	return has_any;
}
