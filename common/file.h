/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Small files as a whole: loaded at once, replaced atomically. Blocking: not for the cluster thread. */
#ifndef CFS_COMMON_FILE_H
#define CFS_COMMON_FILE_H

#include <dirent.h>
#include <stddef.h>
#include <stdint.h>

/* Everything in DIR/NAME, malloc'ed, with a NUL behind its end that is not counted. -EFBIG: over MAX bytes. */
int file_load(const char *dir, const char *name, size_t max, char **ret_text, size_t *ret_len);
/*
 * DIR/NAME becomes BUF with MODE; a crash or a loss of power leaves the old or the new one, and the new one once this has
 * returned. Two at a time on one name must not be.
 */
int file_replace(const char *dir, const char *name, const void *buf, size_t len, unsigned mode);
/* Creates the missing directories above PATH, as far as it can. Returns their number. */
unsigned file_make_parents(const char *path, unsigned mode);
/* A name that was made, changed or removed is durable when its directory is. */
int file_sync_dir(const char *dir);
/*
 * opendir(3) for code that may run beside other threads. ThreadSanitizer sees neither opendir(3)
 * open a descriptor nor libuv close one, and reports a race when a number is reused.
 */
DIR *file_open_dir(const char *path);
/* readdir(3) that tells an error from the end: 1, 0 at the end, or -errno. */
int file_next_entry(DIR *dir, const struct dirent **ret_entry);
/* All of BUF to OFF, or -errno. */
int file_write_all(int fd, const void *buf, size_t len, uint64_t off);

#endif
