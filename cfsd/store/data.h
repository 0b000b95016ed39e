/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The seam under file contents: bytes by inode number. Implementations: data_file.c (backing files), tests/lib/data_mem.c. */
#ifndef CFS_CFSD_DATA_H
#define CFS_CFSD_DATA_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct data;

/* How far checksums_remove_file_some() has come, so that no step passes the deleted rows again. It starts zeroed. */
struct file_removal {
	uint64_t ino, off;
};

/* A backing file. */
struct data_item {
	uint64_t ino, size;
};

struct data_ops {
	/* Bytes read (short only at the end of the backing file; the caller zero-fills up to the inode's size), -errno. */
	ssize_t (*read)(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off);
	/* The same, or -EAGAIN if it would have to wait for the disk. NULL: it never has to. */
	ssize_t (*read_now)(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off);
	/* As read(), but from the disk itself, and aligned as common/disk/uncached.h says. An error does not make the data unreadable,
	   since memory may have the bytes. NULL: there is no disk. */
	ssize_t (*read_disk)(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off);
	/* What is durable of it is read from the disk next time, not from memory. NULL: there is no difference. */
	void (*uncache)(struct data *d, uint64_t ino, uint64_t off, uint64_t len);
	/* If OFF is in reserved space, forgets the zeros that were read there, up to END: seek() takes them for data. May be NULL. */
	void (*uncache_reserved)(struct data *d, uint64_t ino, uint64_t off, uint64_t end);
	/* The first byte from OFF on that was written, or (HOLE) was not, into ret_off; -ENXIO: none up to the end of the backing
	   file. */
	int (*seek)(struct data *d, uint64_t ino, uint64_t off, bool hole, uint64_t *ret_off);
	/* Of the backing file; 0 if there is none. NULL: it loses no bytes, and data_length() says UINT64_MAX. */
	int (*length)(struct data *d, uint64_t ino, uint64_t *ret_length);
	/* All of it or -errno. Creates the file. */
	int (*write)(struct data *d, uint64_t ino, const void *buf, size_t len, uint64_t off);
	/* Writes what FROM has at FROM_OFF; bytes done: all, or as far as the disk does it by itself. Creates INO. NULL: it does not. */
	size_t (*copy)(struct data *d, uint64_t from, uint64_t from_off, uint64_t ino, uint64_t off, size_t len);
	/* Does it do so by sharing blocks? Who writes over them takes room. NULL: no. */
	bool (*shares)(struct data *d, uint64_t ino);
	/* Both do nothing when there is no backing file: what was never written reads as zeros. */
	int (*truncate)(struct data *d, uint64_t ino, uint64_t size);
	int (*punch)(struct data *d, uint64_t ino, uint64_t off, uint64_t len);
	/* Makes room for what may be written there later, and the file at least so long. Creates it. What is there stays; where the
	   disk cannot keep room, nothing is kept. */
	int (*reserve)(struct data *d, uint64_t ino, uint64_t off, uint64_t len);
	int (*remove)(struct data *d, uint64_t ino); /* absent is fine */
	/* The three above take as long as the file has pieces on the disk. How far from OFF on, up to END, it is a moment.
	   NULL: always. */
	uint64_t (*span)(struct data *d, uint64_t ino, uint64_t off, uint64_t end);
	/* The size of the largest file that the disk can have. NULL: it has no limit. */
	uint64_t (*size_max)(struct data *d);
	/* All backing files, malloc'ed. */
	int (*list)(struct data *d, struct data_item **ret_files, size_t *ret_n);
	/* Makes the file durable (INO 0: every file). May block long: called from a worker thread. */
	int (*sync)(struct data *d, uint64_t ino);
	/* A descriptor for common/disk/async_write.h, or -errno. NULL: there is no disk. */
	int (*open_async)(struct data *d, uint64_t ino);
	/* Bytes in use by the file, in 512-byte blocks, and what is left below: free counts what may still be promised,
	   i.e. without the reserve that keeps the server itself alive on a full disk. */
	uint64_t (*blocks)(struct data *d, uint64_t ino);
	int (*space)(struct data *d, uint64_t *ret_total, uint64_t *ret_free);
	void (*close)(struct data *d);
};

struct data {
	const struct data_ops *ops;
	atomic_bool unreadable; /* something could not be read: damaged */
	atomic_bool has_failed_sync; /* so a later one may succeed for pages that were never written */
	struct data_changes *_Atomic changes; /* while the replica is copied to another disk; else NULL */
};

bool data_is_zero(const void *bytes, size_t len);
int data_length(struct data *d, uint64_t ino, uint64_t *ret_length);
uint64_t data_span(struct data *d, uint64_t ino, uint64_t off, uint64_t end);
/* As truncate(), but never makes the file longer: that would hide bytes that it has lost. */
int data_shorten(struct data *d, uint64_t ino, uint64_t size);
/* Frees OFF..END (UINT64_MAX: the file ends at OFF then), or removes the file, in steps of a moment: 1, call it again. */
int data_free_some(struct data *d, uint64_t ino, uint64_t off, uint64_t end);
int data_remove_some(struct data *d, uint64_t ino);

/* Copies within the data: bytes copied (short only at the end of backing file FROM), -errno. */
ssize_t data_copy(struct data *d, uint64_t from, uint64_t from_off, uint64_t ino, uint64_t off, size_t len);

int data_file_open(const char *dir, struct data **ret_d);
/* The backing file of INO, below that directory. */
enum { DATA_PATH_LEN = 32 };
void data_file_path(uint64_t ino, char ret_path[DATA_PATH_LEN]);

#endif
