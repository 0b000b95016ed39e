/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Entries of POSIX (pax) tar archives, with GNU tar's records for holes, extended attributes and
 * ACLs. libarchive is not exact enough for a backup: it mangles names of attributes, long paths of
 * sparse files and times before 1970, and refuses to read more than 1 MiB of attributes.
 */
#ifndef CFS_BACKUP_PAX_H
#define CFS_BACKUP_PAX_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>
#include <time.h>

enum { PAX_BLOCK = 512 };
/* The values of <linux/fs.h>, which cannot be included beside fs/inode/blocks.h. */
enum { PAX_IMMUTABLE = 0x10, PAX_APPEND_ONLY = 0x20 };

struct ustar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type;
	char link[100], magic[6], version[2], user[32], group[32], major[8], minor[8];
	char prefix[155], padding[12];
};

_Static_assert(sizeof(struct ustar_header) == PAX_BLOCK, "a header is one block");

/* Values of the record `comment`, which every tar ignores in silence. */
#define PAX_COMMENT_EXPORT "cfs export"
#define PAX_COMMENT_JUNCTION "cfs export: another filesystem"

#define PAX_XATTR_PREFIX "SCHILY.xattr."

struct pax_xattr {
	char *name;
	void *value;
	size_t len;
};

/* The bytes from OFF up to END. */
struct pax_extent {
	uint64_t off, end;
};

/* It owns all that it points to. */
struct pax_entry {
	char *path;
	char *link; /* of a symbolic or a hard link */
	bool is_hard_link;
	bool is_junction; /* the top of another filesystem, which has an archive of its own */
	bool has_flags; /* the writer of the archive records them */
	uint32_t flags; /* PAX_IMMUTABLE, PAX_APPEND_ONLY */
	uint32_t mode, uid, gid;
	dev_t rdev;
	uint64_t size;
	struct timespec atime, mtime, ctime; /* UTIME_OMIT: unknown */
	struct pax_xattr *xattrs; /* ACLs are among them */
	struct pax_extent *extents; /* the data, in ascending order; the rest are holes */
	size_t nr_xattrs, nr_extents;
};

void pax_entry_release(struct pax_entry *e);
/* These two return 0 or -ENOMEM. */
int pax_add_xattr(struct pax_entry *e, const char *name, const void *value, size_t len);
int pax_add_extent(struct pax_entry *e, struct pax_extent extent);
const struct pax_xattr *pax_find_xattr(const struct pax_entry *e, const char *name);
uint64_t pax_data_size(const struct pax_entry *e);
unsigned ustar_checksum(const struct ustar_header *h);

static inline size_t pax_padding(uint64_t size)
{
	return (size_t)(-size % PAX_BLOCK);
}

/* ---- writing: 0 or -errno ---- */

/* The bytes of E's extents must follow, and then pax_write_padding(). */
int pax_write_entry(FILE *f, const struct pax_entry *e);
int pax_write_bytes(FILE *f, const void *bytes, size_t len);
int pax_write_padding(FILE *f, uint64_t size);
/* Also flushes F. */
int pax_write_end(FILE *f);

/* ---- reading ---- */

struct pax_reader {
	FILE *f;
	uint64_t offset; /* in the archive */
	uint64_t left; /* bytes up to the next header */
	bool is_libarchive; /* which wrote the archives of release 0.2.0 */
	const char *problem; /* why the last call failed */
};

/*
 * Returns 1, 0 at the end, or -errno. After -ENOTSUP only this entry is unusable: E has its path,
 * and reading can continue. E must be zeroed before the call, and released after any result.
 */
int pax_read_entry(struct pax_reader *rd, struct pax_entry *e);
/* The next bytes of the entry's extents. 0 or -errno. */
int pax_read_bytes(struct pax_reader *rd, void *buf, size_t len);

#endif
