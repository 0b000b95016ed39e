/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Text files, such as those of /proc and of cgroups: line by line, or one short value. Blocking. */
#ifndef CFS_COMMON_TEXT_FILE_H
#define CFS_COMMON_TEXT_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

#include "common/proc.h"

/* DIR/NAME, valid until the enclosing block ends. */
#define PATH_JOIN(dir, name) path_join_into((char[PATH_MAX]){ 0 }, dir, name)
const char *path_join_into(char buf[PATH_MAX], const char *dir, const char *name);
/* Is PATH the directory DIR, or below it? Both are normalized. */
bool path_is_within(const char *path, const char *dir);

struct text_file {
	char *line; /* of any length, without its delimiter */
	int err; /* -errno: the file could not be opened, or not be read to its end */
	FILE *stream;
	size_t size;
	int delimiter;
};

/* A file that cannot be opened has no lines. Close it in either case. */
struct text_file text_file_open(const char *path, int delimiter);
/* Reads the next line; false at the end. */
bool text_file_next(struct text_file *f);
void text_file_close(struct text_file *f);
#define _cleanup_text_file_ __attribute__((cleanup(text_file_close)))

/* For callers that take an error for the end. F is the name of a struct text_file. */
#define TEXT_FILE_FOREACH(path, delimiter, f) \
	for (_cleanup_text_file_ struct text_file f = text_file_open(path, delimiter); \
	     text_file_next(&f);)

/* These two store at most SIZE - 1 bytes and a NUL, and return their number; 0 on failure. */
size_t text_file_read(const char *path, char *ret_text, size_t size);
size_t text_file_read_link(const char *path, char *ret_target, size_t size);
/* The number that follows the first KEY, which may be "", in a file of /proc; 0 on failure. */
uint64_t text_file_number(const char *path, const char *key, int base);
/* Writes TEXT to an existing file, in one call. 0 or -errno. */
int text_file_write(const char *path, const char *text);

#endif
