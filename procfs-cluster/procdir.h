/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reading a /proc directory: the system calls, nothing of the cluster. PATHs are relative to it. */
#ifndef CFS_PROCFS_PROCDIR_H
#define CFS_PROCFS_PROCDIR_H

#include <stddef.h>
#include <stdint.h>

#include "wire/codec.h"

/* Appends the content. -EFBIG when it is more than MAX (nothing is appended then), or what open(2), read(2) said. */
int procdir_read(int proc_fd, const char *path, size_t max, struct wire_writer *out);
/* The same with one system call less, for a file with PF_BULK: the kernel ends these with the first short read. */
int procdir_read_bulk(int proc_fd, const char *path, size_t max, struct wire_writer *out);
/* The same for a reader UID, following a link. Unless UID is root, the kernel sees no capabilities, and hides its addresses. */
int procdir_read_for(int proc_fd, const char *path, uint32_t uid, size_t max, struct wire_writer *out);
/* Appends the text of a link, without a NUL. */
int procdir_readlink(int proc_fd, const char *path, struct wire_writer *out);
/* The directory's names that are numbers, ascending; malloc'ed. */
int procdir_numbers(int proc_fd, const char *path, uint32_t **ret_numbers, size_t *ret_nr);
/* The same in the kernel's order. It lists threads by age, which differs once the pids have wrapped. */
int procdir_listing(int proc_fd, const char *path, uint32_t **ret_numbers, size_t *ret_nr);
/* Inode number of what PATH leads to (a namespace). */
int procdir_inode(int proc_fd, const char *path, uint64_t *ret_ino);

#endif
