/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The inode as it is stored (key I), and the rules for its times. */
#ifndef CFS_FS_INODE_H
#define CFS_FS_INODE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "fs/kv/txn.h"
#include "fs/kv/view.h"
#include "wire/fileop.h"
#include "wire/message.h"

enum {
	INODE_ROOT = 1,
	INODE_LINK_MAX = INT32_MAX,
	INODE_XATTR_MAX = 256, /* number of xattrs */
};
/* Where the contents are: one backing file; the key F; the beginning in the key F, the rest in a backing file. */
enum { INODE_FILE = 0, INODE_INLINE = 1, INODE_HEAD = 2 };
/* Half of what ext4 can hold in one backing file. */
#define INODE_SIZE_MAX ((uint64_t)1 << 43)

/* Bits of `flags`. */
enum {
	INODE_COUNTED = 1, /* quotas have it; not yet: of a version that had none, its holes are not known either */
	INODE_SHARES = 2,  /* blocks, on the disk, with a file that it was copied from or to: writing over them takes room */
	INODE_LINKABLE = 4, /* made by O_TMPFILE, and has not had a name yet */
	INODE_HIDDEN = 8,  /* It only holds blocks for snapshots, has no name, and counts for nobody. */
	INODE_PACKED = 16, /* The packer has moved bytes of its beginning into an object. */
	INODE_ATTR_SHIFT = 8, /* The second byte is attr.flags of wire/fileop.h, without ATTR_XATTRS. */
};
/* Of one inode, in all. */
enum { INODE_MORE_MAX = 126 };

/* Stored fields, in order. A change of these lists is a new version (inode.c, docs/design/disk.md). */
#define INODE_FIELDS                                                                                       \
	F(u32, mode) F(u32, nlink) F(u32, uid) F(u32, gid) F(u64, rdev) F(u64, size) F(u64, atime)         \
	F(u64, mtime) F(u64, ctime) F(u64, btime)                                                          \
	F(u64, change)	  /* grows with every change of the inode */                                       \
	F(logpos, stamp)  /* regular files: the record that last changed the data */                       \
	F(u64, parent)	  /* where ".." leads; of others a hint: where they last got a name, or 0 */      \
	F(u32, nr_xattrs)                                                                                  \
	F(u8, layout)	  /* regular files: INODE_FILE, INODE_INLINE, INODE_HEAD */
/* Since version 2. */
#define INODE_FIELDS_2                                                                                     \
	F(u32, project)	  /* the directory tree whose quota it counts for; 0: none */                      \
	F(u32, flags)                                                                                      \
	F(u64, blocks)	  /* regular files: those with something in them, fs/inode/blocks.h */                 \
	F(u32, nr_holes)  /* regular files: number of E keys */                                          \
	F(u32, xattr_bytes) /* names and values of all its X keys, once it is counted */

struct inode {
	uint64_t ino;
#define F(type, field) wire_##type field;
	INODE_FIELDS
	INODE_FIELDS_2
#undef F
	/* What the quotas have for it; nothing when it is new. */
	struct inode_charge {
		bool counted;
		uint32_t uid, gid, project;
		uint64_t blocks;
	} was;
	uint64_t owner; /* the tenure that took it last (own.h), an optional field; 0: none */
	/* Another: the blocks from the end of a file up to this one are reserved (FALLOC_FL_KEEP_SIZE), and not in `blocks`. The backing
	   file has zeros there. 0: none are. */
	uint64_t reserved_end;
	/* Two more: by these a repair tells current keys F and X from outdated ones. */
	struct inode_sum {
		bool is_known;
		uint32_t value; /* the XOR of inode_part_hash() of each such key */
	} head_sum, xattr_sum;
	/* Optional fields that this version does not know, as they are stored. */
	struct inode_more {
		uint8_t nr, len, bytes[INODE_MORE_MAX];
	} more;
};

/* -ESTALE: there is no such inode (any more); -EBADMSG torn, -EPROTONOSUPPORT written by a newer version. */
int inode_load(const struct fs_view *view, uint64_t ino, struct inode *ret_inode);
/* For code that deals with backing files: it also gives a hidden inode, and asks no owner. */
int inode_load_stored(const struct fs_view *view, uint64_t ino, struct inode *ret_inode);
/* Charges what has changed since it was loaded, or saved last. */
void inode_save(struct txn *txn, struct inode *in);
/* The inode goes, and what it was charged for with it. */
void inode_uncharge(struct txn *txn, struct inode *in);
/* NAME is that of an extended attribute, or empty for the inline contents. */
uint32_t inode_part_hash(const void *name, size_t name_len, const void *value, size_t len);
int inode_decode(uint64_t ino, const void *val, size_t vlen, struct inode *ret_inode);
/*
 * What it takes, for quotas and st_blocks: its contents, and what else somebody could fill a disk with. A short link, a few
 * extended attributes and names come with the inode, which is counted itself.
 */
enum { INODE_FREE_BYTES = 256, INODE_NAMES_PER_BLOCK = 16 };
uint64_t inode_blocks(const struct inode *in);
void inode_to_attr(const struct inode *in, struct wire_attr *ret_attr);

/* How far the clocks of two nodes may differ before file times show it. rsync does not see less than this either. */
enum { INODE_CLOCK_SKEW_NS = 1000000000 };
/*
 * The time of a change at NOW_NS. It always differs from the ctime, because caches compare times. It is later than the ctime
 * even if the clock stands still or is a little behind; but a ctime far ahead of the clock is wrong, and is given up.
 */
uint64_t inode_next_time(const struct inode *in, uint64_t now_ns);
/* Sets the ctime, and counts the change. */
void inode_touch(struct inode *in, uint64_t now_ns);
/* Content changed too: bytes of a file, names of a directory. */
void inode_touch_content(struct inode *in, uint64_t now_ns);
/* relatime: should a read at NOW_NS set the atime? */
bool inode_atime_is_due(const struct wire_attr *attr, uint64_t now_ns);
/* Does an earlier read still set it? WAS, AT: as in the type `access` of wire/types.def. */
bool inode_access_counts(const struct wire_attr *attr, uint64_t was, uint64_t at);
/* Sets the atime if that is so. */
bool inode_take_access(struct inode *in, uint64_t was, uint64_t at);
/* inode_next_time() for an inode with this ctime. */
uint64_t inode_time_after(uint64_t ctime, uint64_t now_ns);
/* What write(2), truncate(2) and chown(2) do to the set-id bits of a file. MEMBER: of its group, or as good as that. */
void inode_kill_priv(struct inode *in, bool member);

/* Has it any of BITS, which are ATTR_* of wire/fileop.h? */
static inline bool inode_has(const struct inode *in, uint32_t bits)
{
	return in->flags >> INODE_ATTR_SHIFT & bits;
}

/* Those under MASK become BITS. */
static inline void inode_mark(struct inode *in, uint32_t mask, uint32_t bits)
{
	in->flags = (in->flags & ~(mask << INODE_ATTR_SHIFT)) | bits << INODE_ATTR_SHIFT;
}

static inline bool inode_is_dir(const struct inode *in)
{
	return S_ISDIR(in->mode);
}

#endif
