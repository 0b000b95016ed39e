/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/later_log.h"

#include <errno.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"

#define EACH_LIST(log, l) \
	for (struct later_list *l = (log)->lists; l < (log)->lists + ARRAY_LEN((log)->lists); (l)++)

static void close_if_removed(struct later_list *l)
{
	struct stat st;

	if (!l->is_open || (!fstat(l->fd, &st) && st.st_nlink))
		return;
	close(l->fd);
	file_table_release(&l->rows);
	wire_writer_release(&l->news);
	*l = (struct later_list){ 0 };
}

int later_log_open(struct later_log *log, const char *dir)
{
	EACH_LIST(log, l)
	{
		close_if_removed(l);
		if (l->is_open)
			continue;
		l->fd = open(PATH_JOIN(dir, LATER_LIST), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		if (l->fd < 0)
			return -errno;
		l->is_open = true;
		return file_table_load(&l->rows, dir, LATER_LIST);
	}
	return -EBUSY;
}

void later_log_note(struct later_log *log, const struct file_report *r)
{
	EACH_LIST(log, l)
	{
		if (!l->is_open || file_table_find(&l->rows, r->path))
			continue;
		file_table_add(&l->rows, r->path);
		job_file_put(&l->news, &(struct job_file){ { r->path }, .flags = r->flags });
	}
}

/* Rows that cannot be written now are tried again. */
void later_log_flush(struct later_log *log)
{
	EACH_LIST(log, l)
	{
		off_t end;

		if (l->news.len)
			close_if_removed(l);
		end = l->news.len ? lseek(l->fd, 0, SEEK_END) : -1;
		if (end < 0)
			continue;
		if (!file_write_all(l->fd, l->news.buf, l->news.len, (uint64_t)end))
			l->news.len = 0;
		else
			(void)!ftruncate(l->fd, end);
	}
}
