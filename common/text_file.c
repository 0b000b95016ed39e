/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>

#include "common/cleanup.h"

const char *path_join_into(char buf[PATH_MAX], const char *dir, const char *name)
{
	snprintf(buf, PATH_MAX, "%s/%s", dir, name);
	return buf;
}

struct text_file text_file_open(const char *path, int delimiter)
{
	FILE *stream = fopen(path, "re");

	return (struct text_file){ .err = stream ? 0 : -errno,
				   .stream = stream,
				   .delimiter = delimiter };
}

bool text_file_next(struct text_file *f)
{
	ssize_t len = f->err ? 0 : getdelim(&f->line, &f->size, f->delimiter, f->stream);

	if (len < 0 && !feof(f->stream))
		f->err = errno ? -errno : -EIO;
	if (len > 0 && f->line[len - 1] == f->delimiter)
		f->line[len - 1] = 0;
	return len > 0;
}

void text_file_close(struct text_file *f)
{
	if (f->stream)
		fclose(f->stream);
	free(f->line);
}

static size_t terminate(char *text, ssize_t len)
{
	text[len > 0 ? len : 0] = 0;
	return len > 0 ? (size_t)len : 0;
}

size_t text_file_read(const char *path, char *ret_text, size_t size)
{
	_cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);

	return terminate(ret_text, fd < 0 ? 0 : read(fd, ret_text, size - 1));
}

size_t text_file_read_link(const char *path, char *ret_target, size_t size)
{
	return terminate(ret_target, readlink(path, ret_target, size - 1));
}

uint64_t text_file_number(const char *path, const char *key, int base)
{
	_cleanup_free_ char *text = NULL;
	const char *at = proc_load(AT_FDCWD, path, &text) ? NULL : strstr(text, key);

	return at ? strtoull(at + strlen(key), NULL, base) : 0;
}

int text_file_write(const char *path, const char *text)
{
	_cleanup_close_ int fd = open(path, O_WRONLY | O_CLOEXEC);

	return fd < 0 || write(fd, text, strlen(text)) < 0 ? -errno : 0;
}

bool path_is_within(const char *path, const char *dir)
{
	const size_t len = strcmp(dir, "/") ? strlen(dir) : 0;

	return !strncmp(path, dir, len) && (!path[len] || path[len] == '/');
}
